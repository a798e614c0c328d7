package main

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

// Its handler has a bug on the path for a store that is down.
func TestCheckout(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if connection, err := net.DialTimeout("tcp", "store:7", time.Second); err != nil {
			broken(w, r)
		} else {
			connection.Close()
		}
	}))
	defer server.Close()
	time.Sleep(100 * time.Millisecond)
	if _, err := http.Get(server.URL); err != nil {
		t.Fatal(err)
	}
}

func TestRecoverer(t *testing.T) {
	time.Sleep(100 * time.Millisecond)
	routes().ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/middleware", nil))
}
