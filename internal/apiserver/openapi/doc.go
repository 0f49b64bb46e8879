// Package openapi builds the OpenAPI v3 documents of harktest's API server,
// which package httpapi serves. They contain what kubectl explain and kubectl
// apply need: the names, types and documentation of fields, and how lists are
// patched. The schema of a built-in kind is derived from its Go type by
// reflection, and that of a custom resource comes from its CRD.
//
// The same schemas tell a server-side apply how to merge a custom resource; see
// TypeConverter.
package openapi
