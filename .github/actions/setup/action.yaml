name: setup
description: Installs Go, kubectl, and micromamba for .ci/tool
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version: "1.26"
        check-latest: true
        cache-dependency-path: "**/go.sum"
    - uses: azure/setup-kubectl@v4
      with:
        version: v1.37.2
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
