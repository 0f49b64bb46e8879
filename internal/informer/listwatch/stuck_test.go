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
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/kube"
)

// TestWatch_endsThoughThePeerReadsNothing has a server that answers a watch
// over HTTP/2, then sends a PING and stops reading. The connection has no
// buffer, so the client is stuck in writing its answer to the PING.
func TestWatch_endsThoughThePeerReadsNothing(t *testing.T) {
	clientEnd, serverEnd := net.Pipe()
	defer serverEnd.Close()
	server := tls.Server(serverEnd, &tls.Config{
		Certificates: []tls.Certificate{selfSigned(t)},
		NextProtos:   []string{"h2"},
		// Both ends would write at once, which a pipe does not allow.
		SessionTicketsDisabled: true,
	})
	go answerFirstRequest(server)

	client := connect(t, &rest.Config{
		Host:     "https://localhost",
		Insecure: true,
		Dial:     func(context.Context, string, string) (net.Conn, error) { return clientEnd, nil },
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

	// The first byte of the answer shows that the client has begun to write.
	if err := http2.NewFramer(server, nil).WritePing(false, [8]byte{}); err != nil {
		t.Fatal(err)
	}
	if _, err := serverEnd.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}

	cancel()
	select {
	case err := <-ended:
		if err != context.Canceled {
			t.Errorf("Next = %v", err)
		}
	case <-time.After(20 * time.Second): // the transport itself gives up after 30 s
		t.Error("Next did not return after its context had ended")
		serverEnd.Close()
		<-ended
	}
}

// answerFirstRequest reads all that a new client sends with its first request,
// and writes the headers of a response.
func answerFirstRequest(c net.Conn) {
	if _, err := io.ReadFull(c, make([]byte, len(http2.ClientPreface))); err != nil {
		return
	}
	f := http2.NewFramer(c, c)
	if f.WriteSettings() != nil {
		return
	}

	var streamID uint32
	settingsAcknowledged := false
	for streamID == 0 || !settingsAcknowledged {
		frame, err := f.ReadFrame()
		if err != nil {
			return
		}
		switch frame := frame.(type) {
		case *http2.HeadersFrame:
			streamID = frame.StreamID
		case *http2.SettingsFrame:
			settingsAcknowledged = frame.IsAck()
		}
	}

	var block bytes.Buffer
	e := hpack.NewEncoder(&block)
	_ = e.WriteField(hpack.HeaderField{Name: ":status", Value: "200"})
	_ = e.WriteField(hpack.HeaderField{Name: "content-type", Value: "application/json"})
	_ = f.WriteHeaders(http2.HeadersFrameParam{
		StreamID:      streamID,
		BlockFragment: block.Bytes(),
		EndHeaders:    true,
	})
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
