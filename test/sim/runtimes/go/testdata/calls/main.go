// Makes HTTP/1, HTTP/2 and gRPC calls through wrappers. It sends gRPC by hand, to need no module.
package main

import (
	"io"
	"log"
	"net/http"
	"strings"
	"time"
)

var http1, http2 http.Client

func post(client *http.Client, url, contentType, body string) {
	if response, err := client.Post(url, contentType, strings.NewReader(body)); err == nil {
		io.Copy(io.Discard, response.Body)
	}
}

func grpc(url, message string) {
	post(&http2, url, "application/grpc", string([]byte{0, 0, 0, 0, byte(len(message))})+message)
}

// The compiler inlines this function.
func send(url string) { post(&http1, url, "text/plain", "") }

func main() {
	var protocols http.Protocols
	protocols.SetUnencryptedHTTP2(true)
	http2.Transport = &http.Transport{Protocols: &protocols}
	http1.Timeout = 300 * time.Millisecond
	time.Sleep(500 * time.Millisecond)
	go func() { send("http://api/slow") }()
	time.Sleep(50 * time.Millisecond)
	send("http://api/missing")
	post(&http2, "http://api:81/orders", "text/plain", "")
	grpc("http://api:81/shop.Users/Find", "")
	grpc("http://etcd:2379/etcdserverpb.KV/Range", "\n\x05owner")
	time.Sleep(500 * time.Millisecond)
	grpc("http://etcd:2379/etcdserverpb.KV/Put", "\n\x05owner\x12\x02me")
	log.Print("claimed")
	time.Sleep(time.Hour)
}
