package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/console"
)

// standardInput is the file name for standard input.
const standardInput = "-"

// loadFiles loads files into a server, one after the other, and returns the number
// of objects. It stops with the error of ctx when that ends.
func (s *session) loadFiles(ctx context.Context, server *harktest.Server, paths []string) (objects int, err error) {
	for _, path := range paths {
		n, err := s.loadFile(ctx, server, path)
		if objects += n; err != nil {
			return objects, err
		}
	}
	return objects, nil
}

// loadFile loads one file. When ctx ends, it returns without waiting for the input.
func (s *session) loadFile(ctx context.Context, server *harktest.Server, path string) (int, error) {
	in, name := s.in, "stdin"
	if path != standardInput {
		file, err := os.Open(path)
		if err != nil {
			return 0, s.readError(path, err)
		}
		defer file.Close()
		in, name = file, path
	}
	var n int
	var err error
	loaded := make(chan struct{})
	go func() {
		defer close(loaded)
		n, err = server.Load(in)
	}()
	select {
	case <-loaded:
	case <-ctx.Done():
		return 0, ctx.Err()
	}
	if err == nil {
		return n, nil
	}
	if wrong, ok := errors.AsType[*fs.PathError](err); ok {
		return n, s.readError(path, wrong)
	}
	return n, s.objectError(name, n+1, err)
}

// readError returns the failure for a file that cannot be read.
func (s *session) readError(path string, err error) error {
	return newFailure(err.Error(), "ls -l "+console.Quote(path))
}

// objectError returns the failure for an object of a file, counted from 1.
func (s *session) objectError(name string, number int, err error) error {
	place := fmt.Sprintf("object %d: ", number)
	message := err.Error()
	for _, said := range []string{"harktest: ", "load: ", place} {
		message = strings.TrimPrefix(message, said)
	}
	return newFailure(name+": "+place+message, s.localize("give each document apiVersion, kind and metadata.name, and each CustomResourceDefinition before its objects", "每个文档都要有 apiVersion、kind 和 metadata.name；CustomResourceDefinition 要在它的对象之前"))
}
