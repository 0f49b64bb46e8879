// Package kind describes the kinds that a server serves: names, scope, verbs,
// subresources, and how to create an empty object. A Registry holds them and
// implements the interfaces of a scheme that apimachinery's serializers need.
package kind
