name: setup
description: Installs Go, Node.js, kubectl and micromamba
inputs:
  go-version:
    description: The version of Go, if not the one that Hark requires
runs:
  using: composite
  steps:
    - uses: actions/setup-go@d8cbb8045d7f43706b9177cceb36c1f91a6644d5 # v7.1.0
      with:
        go-version: ${{ inputs.go-version || '1.27' }}
        check-latest: true
        cache-dependency-path: "**/go.sum"
    - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
      with:
        node-version: 26
    - uses: azure/setup-kubectl@bda439f5f36b99b262ebdcd3613869bddb064c8e # v5.2.0
      with:
        version: v1.38.0
    - if: runner.os == 'Linux'
      uses: mamba-org/setup-micromamba@f457c30a868e4760d3a6fcea5f25dc655b8edf39 # v3.2.1
      with:
        init-shell: none
