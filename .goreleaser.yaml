# "make snapshot" tries this. The release workflow publishes.
version: 2
project_name: hark

before:
  hooks:
    - .ci/licenses
    - go run ./cmd/hark/internal/manual bin/manual

builds:
  - id: hark
    binary: hark
    main: ./cmd/hark
    env: [CGO_ENABLED=0]
    goos: [linux, darwin, windows]
    goarch: [amd64, arm64]
    flags: [-trimpath, -tags=grpcnotrace] # the Makefile explains the tag
    ldflags: ["-s -w -X github.com/gocampus/hark/cmd/hark/internal/root.released=v{{ .Version }}"]
    mod_timestamp: "{{ .CommitTimestamp }}"

archives:
  - name_template: "{{ .Binary }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    format_overrides: [{goos: windows, formats: [zip]}]
    files:
      - LICENSE
      - {src: bin/licenses, dst: licenses}
      - {src: bin/manual/man, dst: man}
      - {src: bin/manual/completion, dst: completion}

checksum:
  name_template: checksums.txt # the release workflow attests the files in it

krews:
  - skip_upload: true # krew's index takes dist/krew/hark.yaml by a pull request
    repository: {owner: kubernetes-sigs, name: krew-index}
    homepage: https://github.com/gocampus/hark
    short_description: Watch and react to changes of objects
    description: |
      kubectl hark watch shows what happens to objects, and why. kubectl hark run
      runs a program for each object that changes, with retries.

changelog:
  disable: true # CHANGELOG.md is written by hand

release:
  github: {owner: gocampus, name: hark}
  prerelease: auto
  header: See the [changelog](https://github.com/gocampus/hark/blob/{{ .Tag }}/CHANGELOG.md) for what is new in this version.
  extra_files: [{glob: dist/krew/hark.yaml}]
