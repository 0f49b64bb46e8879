package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/server"
	"github.com/gocampus/hark/internal/program/console"
)

// standardInput is the file name for standard input.
const standardInput = "-"

// loadFiles loads files into a server, one after the other, and returns the number
// of objects. It stops with the error of ctx when that ends.
func (s *session) loadFiles(ctx context.Context, running *server.Server, paths []string) (objects int, err error) {
	for _, path := range paths {
		n, err := s.loadFile(ctx, running, path)
		objects += n
		if err != nil {
			return objects, err
		}
	}
	return objects, nil
}

// loadFile loads one file. When ctx ends, it returns without waiting for the input.
func (s *session) loadFile(ctx context.Context, running *server.Server, path string) (int, error) {
	in, name := s.in, "stdin"
	if path != standardInput {
		file, err := os.Open(path)
		if err != nil {
			return 0, s.readError(path, err)
		}
		defer file.Close()
		in = file
		name = path
	}
	var n int
	var err error
	loaded := make(chan struct{})
	go func() {
		defer close(loaded)
		n, err = loadObjects(ctx, running, in)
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

// loadObjects loads YAML or JSON documents and the items of lists. It stops at the first error.
func loadObjects(ctx context.Context, running *server.Server, in io.Reader) (loaded int, err error) {
	load := func(obj runtime.Object) error {
		u := obj.(*unstructured.Unstructured)
		if err := running.Load(ctx, u); err != nil {
			return fmt.Errorf("%s %s: %w", u.GetKind(), u.GetName(), err)
		}
		loaded++
		return nil
	}
	for decoder := yaml.NewYAMLOrJSONDecoder(in, 4096); ; {
		var document runtime.RawExtension
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return loaded, nil
		} else if err != nil {
			return loaded, err
		}
		if len(document.Raw) == 0 {
			continue
		}
		obj, err := runtime.Decode(unstructured.UnstructuredJSONScheme, document.Raw)
		if list, ok := obj.(*unstructured.UnstructuredList); ok && err == nil {
			err = list.EachListItem(load)
		} else if err == nil {
			err = load(obj)
		}
		if err != nil {
			return loaded, err
		}
	}
}

// readError returns the failure for a file that cannot be read.
func (s *session) readError(path string, err error) error {
	return newFailure(err.Error(), "ls -l "+console.Quote(path))
}

// objectError returns the failure for an object of a file, counted from 1.
func (s *session) objectError(name string, number int, err error) error {
	return newFailure(fmt.Sprintf("%s: object %d: %v", name, number, err), s.localize("give each document apiVersion, kind and metadata.name, and each CustomResourceDefinition before its objects", "每个文档都要有 apiVersion、kind 和 metadata.name；CustomResourceDefinition 要在它的对象之前"))
}
