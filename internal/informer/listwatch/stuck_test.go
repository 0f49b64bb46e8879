package listwatch

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/big"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/kube"
)

// TestWatch_endsThoughThePeerReadsNothing has a server that answers a watch
// over HTTP/2, then sends PINGs and reads nothing. So the client cannot write.
func TestWatch_endsThoughThePeerReadsNothing(t *testing.T) {
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
		Certificates: []tls.Certificate{selfSigned(t)},
		NextProtos:   []string{"h2"},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	var written atomic.Int64
	go func() {
		if c, err := listener.Accept(); err == nil {
			defer c.Close()
			floodPings(c, &written)
		}
	}()

	client := connect(t, &rest.Config{
		Host: "https://" + listener.Addr().String(), TLSClientConfig: rest.TLSClientConfig{Insecure: true},
	}, kube.Options{})
	ctx, cancel := context.WithCancel(t.Context())
	stream, err := New(client, definitionKind, Options{}).Watch(ctx, protocol.WatchOptions{})
	if err != nil {
		t.Fatal(err)
	}

	ended := make(chan error)
	go func() {
		_, err := stream.Next()
		ended <- err
	}()

	// The client is stuck once the server could not write a PING for a second.
	for before := int64(-1); written.Load() != before; {
		before = written.Load()
		time.Sleep(time.Second)
	}

	cancel()
	select {
	case err := <-ended:
		if err != context.Canceled {
			t.Errorf("Next = %v", err)
		}
	case <-time.After(20 * time.Second): // the transport itself gives up after 30 s
		t.Error("Next did not return after its context had ended")
		<-ended
	}
}

// floodPings answers the first request and then sends PINGs without reading. It returns when the client
// does not read either.
func floodPings(c net.Conn, written *atomic.Int64) {
	if _, err := io.ReadFull(c, make([]byte, len(http2.ClientPreface))); err != nil {
		return
	}
	f := http2.NewFramer(c, c)
	if f.WriteSettings() != nil {
		return
	}

	for {
		frame, err := f.ReadFrame()
		if err != nil {
			return
		}
		if headers, ok := frame.(*http2.HeadersFrame); ok {
			var block bytes.Buffer
			e := hpack.NewEncoder(&block)
			_ = e.WriteField(hpack.HeaderField{Name: ":status", Value: "200"})
			_ = e.WriteField(hpack.HeaderField{Name: "content-type", Value: "application/json"})
			_ = f.WriteHeaders(http2.HeadersFrameParam{
				StreamID:      headers.StreamID,
				BlockFragment: block.Bytes(),
				EndHeaders:    true,
			})
			break
		}
	}

	for f.WritePing(false, [8]byte{1}) == nil {
		written.Add(1)
	}
}

func selfSigned(t *testing.T) tls.Certificate {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		t.Fatal(err)
	}

	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(nil, template, template, public, private)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}
}
