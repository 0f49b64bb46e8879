// Package dash implements the dashboard of the public package observe/dash and
// of the tool. It records what controllers report through package telemetry, and
// serves that as the JSON documents of package dashapi. The folder page holds the
// web page that displays them.
package dash
