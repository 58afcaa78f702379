// Package kit runs a library with goroutines, timers and blocking calls under
// `katakv-conformance test --promises`. The manual is
// specs/your-code/your-node.md#async-and-threaded-libraries.
//
// An adapter implements [Node], connects the library's transport and storage to a [Host], and calls [Run].
// The library runs in a testing/synctest bubble, so package time is a virtual clock. After each input from
// the suite, the kit waits until all goroutines are blocked, and then answers with what they have produced.
//
// A goroutine that waits for a mutex is not idle for synctest. So if the holder of that mutex waits for the
// suite, the node hangs, or reports "all goroutines are asleep". If the holder waits for the disk, use
// [Host.Write]. If it waits for an RPC or sleeps, build with the overlay.
//
// Each incarnation has its own bubble, so keep no channels or timers in globals or pools. A crash cannot end
// goroutines. Stop them in Node.Stop, or let them wait with [Await], or else memory grows.
//
// The kit seeds math/rand, but cannot seed math/rand/v2.
package kit

import (
	"encoding/json"
	"time"
)

// Tick is how far the clock advances when the suite fires the replica's only timer.
const Tick = 20 * time.Millisecond

// Object is a JSON object.
type Object = map[string]any

// Node is one incarnation of a replica. Each call but Status gets a goroutine of its own, and may block.
type Node interface {
	// Serve handles a peer's Call or Send. A nil result sends no reply.
	Serve(from int, kind string, body []byte) any
	// Put returns the position of the committed write. An error refuses the write, and guarantees nothing.
	Put(key, value string) (Position, error)
	// Get returns the value, or nil, and the position of the last applied entry. An error refuses the read.
	Get(key string) (*string, Position, error)
	// Command handles the inputs that only some offers ask for.
	Command(Command)
	// Status is called after every input, and must not block.
	Status() Status
	// Stop ends the library's goroutines after a crash. Nothing that they send or write has any effect.
	Stop()
}

// Start describes a new incarnation. Records are the durable records of earlier ones, oldest first.
type Start struct {
	ID      int
	Peers   []int
	Joins   bool
	Seed    int64
	Limits  json.RawMessage
	Records []json.RawMessage
}

// Command is of the Type "action" with a Name, "members" with Members, or "disconnected" with a Peer.
type Command struct {
	Type    string
	Name    string
	Members []int
	Peer    int
}

// Position is the term and the index of a log entry.
type Position struct {
	Epoch uint64 `json:"epoch"`
	Index uint64 `json:"index"`
}

// Status has the term in which the replica leads, or 0, and the voters that the replica knows.
type Status struct {
	Leads   uint64 `json:"leads,omitempty"`
	Members []int  `json:"members,omitempty"`
}

// Check panics on an error. The suite reports the exit as a finding.
func Check(err error) {
	if err != nil {
		panic(err)
	}
}

// Must returns the value, or panics on an error.
func Must[T any](value T, err error) T {
	Check(err)
	return value
}

// Encode returns the value as JSON.
func Encode(value any) json.RawMessage { return Must(json.Marshal(value)) }

// Decode parses a record or the body of a message.
func Decode[T any](text []byte) (value T) {
	Check(json.Unmarshal(text, &value))
	return value
}
