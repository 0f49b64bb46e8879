// Package record writes the events of informers to a file, and replays them.
//
//	Recorder ── file ── Reader ── Recording ── Player
//
// A Recorder receives the same events as the handlers of informers and writes them
// to a file. A Reader reads them back. A Recording holds the events in memory, and
// a Player replays them at a chosen speed. Package recordtest applies them to a
// harktest server.
//
// # Format
//
// A recording (schema hark.record/v1) is newline-delimited JSON in zstd frames:
//
//	zstdcat FILE | jq
//
// The first line is the header. The other lines are in the order of the events.
// Each flush writes one frame with a checksum, so a crash can damage only the last
// frame. Uncompressed recordings can be read too, which suits test data.
// docs/record.md describes every line.
//
// # Promises
//
// A Recorder flushes its events within FlushInterval (half a second), so a crash
// loses less than a second. Values of Secrets never reach the file. After a write
// error the Recorder stops writing, the file stays readable, and the program goes
// on.
//
// A Reader returns everything before the first damage, then a *DamageError with
// the position. Invalid input never makes it panic, or hold more than one frame of
// MaxFrame bytes.
//
// Objects are stored as JSON. Objects that the server sent as protobuf are
// converted with the generated types of k8s.io/api, which lack fields that are
// newer than they are.
package record
