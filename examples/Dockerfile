# An image for "hark manifest --script", with the programs that the example scripts call. In the root of the clone:
#
#   CGO_ENABLED=0 GOOS=linux go build -o bin/image/hark ./cmd/hark
#   docker build -t IMAGE -f examples/Dockerfile bin/image
FROM alpine:3
RUN apk add --no-cache bash curl jq kubectl python3
COPY hark /usr/local/bin/
