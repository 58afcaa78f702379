package kit

import (
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"sync"
	"time"
)

// ErrTimeout means that a call's request or reply is lost or late.
var ErrTimeout = errors.New("no reply in time")

// Host is the network and the disk of one incarnation. Any goroutine may use it.
type Host struct {
	seed    int64
	crashed chan struct{}

	lock     sync.Mutex
	calls    map[int]int            // The number of calls to each peer.
	pending  map[string]chan []byte // The calls that wait for a reply, by id.
	unsynced []func()               // For each unsynced record, what to do once it is durable.
	holding  bool                   // Whether a record of Write is unsynced.
	held     []func()               // The outputs that wait for that record.
	outputs  outputs
}

type outputs struct {
	Records  []json.RawMessage `json:"records,omitempty"`
	Messages []Object          `json:"messages,omitempty"`
	Replies  []Object          `json:"replies,omitempty"`
}

type message struct {
	Type    string          `json:"type"`
	Call    string          `json:"call,omitempty"`
	Answers string          `json:"answers,omitempty"`
	Body    json.RawMessage `json:"body"`
}

// Await receives from a channel, or ends the calling goroutine when the replica crashes.
func Await[T any](h *Host, channel <-chan T) (value T) {
	select {
	case value = <-channel:
	case <-h.crashed:
		runtime.Goexit()
	}
	return value
}

// Sync appends a record, and blocks until it is durable. A caller that holds a mutex must use Write.
func (h *Host) Sync(record any) {
	text := Encode(record)
	durable := make(chan struct{})
	h.emit(func() { h.appendRecord(text, func() { close(durable) }) })
	Await(h, durable)
}

// Write appends a record and returns at once. All later records, messages and replies are held back until
// the record is durable, so other replicas see what they would if the whole process had waited for the disk.
func (h *Host) Write(record any) {
	text := Encode(record)
	h.emit(func() {
		h.holding = true
		h.appendRecord(text, func() { h.holding = false })
	})
}

// Send sends a message that expects no reply.
func (h *Host) Send(to int, kind string, body any) {
	h.send(to, message{Type: kind, Body: Encode(body)})
}

// Call sends a request, and decodes the result of the peer's Serve into reply.
func (h *Host) Call(to int, kind string, body, reply any, timeout time.Duration) error {
	replied := make(chan []byte, 1)
	h.lock.Lock()
	h.calls[to]++
	// The seed keeps a reply to an earlier incarnation from matching this call.
	id := fmt.Sprintf("%d.%d.%d", h.seed, to, h.calls[to])
	h.pending[id] = replied
	h.lock.Unlock()

	h.send(to, message{Type: kind, Call: id, Body: Encode(body)})
	timer := time.AfterFunc(timeout, func() { h.finishCall(id, nil) })
	defer timer.Stop()
	text := Await(h, replied)
	if text == nil {
		return ErrTimeout
	}
	Check(json.Unmarshal(text, reply))
	return nil
}

// finishCall ignores a reply that is late or repeated.
func (h *Host) finishCall(id string, reply []byte) {
	h.lock.Lock()
	defer h.lock.Unlock()
	if replied, found := h.pending[id]; found {
		delete(h.pending, id)
		replied <- reply
	}
}

func (h *Host) send(to int, m message) {
	h.emit(func() { h.outputs.Messages = append(h.outputs.Messages, Object{"to": to, "message": m}) })
}

func (h *Host) appendRecord(record json.RawMessage, whenDurable func()) {
	h.outputs.Records = append(h.outputs.Records, record)
	h.unsynced = append(h.unsynced, whenDurable)
}

// emit runs output under the lock, as soon as no Write holds it back.
func (h *Host) emit(output func()) {
	h.lock.Lock()
	defer h.lock.Unlock()
	h.held = append(h.held, output)
	h.release()
}

func (h *Host) syncOldest() {
	h.lock.Lock()
	defer h.lock.Unlock()
	h.unsynced[0]()
	h.unsynced = h.unsynced[1:]
	h.release()
}

func (h *Host) release() {
	for !h.holding && len(h.held) > 0 {
		h.held[0]()
		h.held = h.held[1:]
	}
}
