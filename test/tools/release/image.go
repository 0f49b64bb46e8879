package main

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io/fs"
	"strings"
)

// object is a JSON document.
type object = map[string]any

// image returns a container image for all builds for Linux, as a tar of an OCI image
// layout: https://github.com/opencontainers/image-spec/blob/main/image-layout.md
func (r release) image() ([]byte, error) {
	layout := []file{{"oci-layout", 0o644, []byte(`{"imageLayoutVersion":"1.0.0"}`)}}
	// add adds a blob and returns its descriptor.
	add := func(kind string, data []byte) object {
		digest := fmt.Sprintf("%x", sha256.Sum256(data))
		layout = append(layout, file{"blobs/sha256/" + digest, 0o644, data})
		return object{"mediaType": "application/vnd.oci.image." + kind, "digest": "sha256:" + digest, "size": len(data)}
	}
	images := []object{}
	for _, b := range r.builds {
		if b.os != "linux" {
			continue
		}
		files := []file{{name: "tmp/", mode: fs.ModeDir}}
		for _, f := range b.files {
			if !strings.Contains(f.name, "/") { // the program and its licences
				files = append(files, f)
			}
		}
		layer, err := r.tar(files)
		if err != nil {
			return nil, err
		}
		config := encode(object{
			"created": r.date, "os": b.os, "architecture": b.arch,
			"config": object{"Entrypoint": []string{"/hark"}, "User": "65532:65532", "Env": []string{"PATH=/", "HOME=/tmp"}},
			"rootfs": object{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}},
		})
		image := add("manifest.v1+json", encode(object{
			"schemaVersion": 2, "mediaType": "application/vnd.oci.image.manifest.v1+json",
			"config": add("config.v1+json", config), "layers": []object{add("layer.v1.tar+gzip", gzipped(layer))},
		}))
		image["platform"] = object{"os": b.os, "architecture": b.arch}
		images = append(images, image)
	}
	index := func(manifests ...object) []byte {
		return encode(object{"schemaVersion": 2, "mediaType": "application/vnd.oci.image.index.v1+json", "manifests": manifests})
	}
	all := add("index.v1+json", index(images...))
	all["annotations"] = object{"org.opencontainers.image.ref.name": strings.TrimPrefix(r.version, "v")}
	return r.tar(append(layout, file{"index.json", 0o644, index(all)}))
}

// encode returns a document as JSON.
func encode(document object) []byte {
	data, err := json.Marshal(document)
	if err != nil {
		panic(err) // texts, numbers and times can be encoded
	}
	return data
}
