// Package harkctrl runs an unchanged operator of controller-runtime on Hark's
// informers. Replace ctrl.NewManager by [NewManager]. Reads then show the
// operator's own writes at once, lists by label use an index, and the cache
// takes a fraction of the memory. Builders, controllers, options and tests stay
// as they are.
//
// Two further steps are optional, for each controller. [NewQueue] changes the
// order of its work. [Wrap] reconciles an object again when something that it
// has read changes, and shows it on the dashboard.
//
// The guide is
// https://github.com/gocampus/hark/blob/main/docs/start/kubebuilder.md. Require
// this module and github.com/gocampus/hark at the same version.
package harkctrl
