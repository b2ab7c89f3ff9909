// A device plugin that offers one made-up nvidia.com/gpu to a real kubelet. gRPC by hand, so it needs only Go's standard library (1.24).
package main

import (
	"bytes"
	"context"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path"
	"time"
)

const folder = "/var/lib/kubelet/device-plugins/"

func field(number byte, value string) string {
	return string([]byte{number<<3 | 2, byte(len(value))}) + value
}
func frame(message string) []byte { return append([]byte{0, 0, 0, 0, byte(len(message))}, message...) }

func answer(w http.ResponseWriter, r *http.Request) {
	io.Copy(io.Discard, r.Body)
	w.Header().Set("Content-Type", "application/grpc")
	w.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
	switch path.Base(r.URL.Path) {
	case "ListAndWatch":
		w.Write(frame(field(1, field(1, "gpu0")+field(2, "Healthy"))))
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	case "Allocate":
		w.Write(frame(field(1, "")))
	default:
		w.Write(frame(""))
	}
}

func main() {
	protocols := new(http.Protocols)
	protocols.SetUnencryptedHTTP2(true)
	dial := func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", folder+"kubelet.sock")
	}
	kubelet := http.Client{Transport: &http.Transport{Protocols: protocols, DialContext: dial, DisableKeepAlives: true}}
	for ; ; time.Sleep(time.Second) {
		os.Remove(folder + "gpu.sock")
		listener, err := net.Listen("unix", folder+"gpu.sock")
		if err != nil {
			continue
		}
		server := http.Server{Protocols: protocols, Handler: http.HandlerFunc(answer)}
		go server.Serve(listener)
		request := frame(field(1, "v1beta1") + field(2, "gpu.sock") + field(3, "nvidia.com/gpu"))
		if response, err := kubelet.Post("http://localhost/v1beta1.Registration/Register", "application/grpc", bytes.NewReader(request)); err == nil {
			io.Copy(io.Discard, response.Body)
			response.Body.Close()
			log.Print("registered")
			// A kubelet that starts removes all sockets: then register again.
			for err == nil {
				time.Sleep(2 * time.Second)
				_, err = os.Stat(folder + "gpu.sock")
			}
		}
		server.Close()
	}
}
