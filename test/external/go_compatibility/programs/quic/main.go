package main

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/big"
	"strings"

	"example.com/compatibility/must"
	"github.com/quic-go/quic-go"
)

func main() {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	must.Do(err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	certificate := must.Get(x509.CreateCertificate(rand.Reader, template, template, public, key))
	config := &tls.Config{
		Certificates:       []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}},
		NextProtos:         []string{"echo"},
		InsecureSkipVerify: true,
	}
	ctx := context.Background()
	listener := must.Get(quic.ListenAddr("127.0.0.1:4433", config, nil))
	go func() {
		stream := must.Get(must.Get(listener.Accept(ctx)).AcceptStream(ctx))
		must.Get(io.Copy(stream, stream))
		must.Do(stream.Close())
	}()
	stream := must.Get(must.Get(quic.DialAddr(ctx, "127.0.0.1:4433", config, nil)).OpenStreamSync(ctx))
	// The padding takes many datagrams.
	must.Get(io.WriteString(stream, strings.Repeat(" ", 20000)+"hello"))
	must.Do(stream.Close())
	must.Report(strings.TrimSpace(string(must.Get(io.ReadAll(stream)))))
}
