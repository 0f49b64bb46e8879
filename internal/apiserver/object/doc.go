// Package object decodes, holds and encodes the objects of harktest's server. A
// Decoder reads them from request bodies. A Version is an object as it is
// stored, with cached encodings that all requests and watches share.
package object
