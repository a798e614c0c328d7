package main

import (
	"net"
	"net/http"

	"example.com/compatibility/must"
	"github.com/gorilla/websocket"
)

func main() {
	go http.Serve(must.Get(net.Listen("tcp", ":3000")), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		socket := must.Get(new(websocket.Upgrader).Upgrade(w, r, nil))
		kind, message, err := socket.ReadMessage()
		must.Do(err)
		must.Do(socket.WriteMessage(kind, message))
	}))
	socket, _, err := websocket.DefaultDialer.Dial("ws://app:3000", nil)
	must.Do(err)
	must.Do(socket.WriteMessage(websocket.TextMessage, []byte("hello")))
	_, message, err := socket.ReadMessage()
	must.Do(err)
	must.Report(message)
}
