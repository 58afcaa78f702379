package kit

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// The garbage collector reorders goroutines, so it runs only between inputs.
const inputsPerCollection = 3000

// seedRuntime is set only in a build with the overlay.
var seedRuntime func(uint64)

type input struct {
	Start
	Command
	Seq      int
	From     int
	Count    int
	Message  message
	Requests []request
}

type request struct {
	ID               uint64
	Type, Key, Value string
}

type answer struct {
	Seq int `json:"seq"`
	outputs
	Status
	Timer  string `json:"timer,omitempty"`
	Offers Object `json:"offers,omitempty"`
}

// Run speaks the suite's protocol on stdin and stdout, and never returns. It calls start for each
// incarnation; start may block. By default the node offers quorum writes and linearizable reads.
func Run(offers Object, start func(*Host, Start) Node) {
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(-1)
	// Let rand.Seed work, and use the timers that synctest needs, whichever Go the main module asks for.
	Check(os.Setenv("GODEBUG", os.Getenv("GODEBUG")+",randseednop=0,asynctimerchan=0"))
	answers := os.Stdout
	os.Stdout = os.Stderr
	// synctest needs a testing.T, so the program poses as a test.
	test := testing.InternalTest{Name: "Node", F: func(t *testing.T) {
		serve(t, os.Stdin, answers, offers, start)
		os.Exit(0)
	}}
	matchAll := func(_, _ string) (bool, error) { return true, nil }
	testing.Main(matchAll, []testing.InternalTest{test}, nil, nil)
}

func serve(t *testing.T, from io.Reader, to io.Writer, ownOffers Object, start func(*Host, Start) Node) {
	offers := Object{"levels": []string{"quorum"}, "reads": "linearizable", "timers": Object{"tick": 1}}
	if seedRuntime == nil {
		offers["deterministic"] = false
	}
	maps.Copy(offers, ownOffers)

	var inputs chan input
	answers := make(chan answer)
	lines := json.NewDecoder(from)
	for count := 1; lines.More(); count++ {
		var in input
		Check(lines.Decode(&in))
		if count%inputsPerCollection == 0 {
			runtime.GC()
			yieldUntilIdle()
		}
		if in.Type == "start" {
			if inputs != nil {
				close(inputs)
				yieldUntilIdle()
			}
			inputs = make(chan input)
			go runIncarnation(t, inputs, answers, start)
		}
		inputs <- in
		out := <-answers
		if in.Type == "start" {
			out.Offers = offers
		}
		Check(json.NewEncoder(to).Encode(out))
	}
}

// yieldUntilIdle works outside a bubble, and also if goroutines wait for a mutex that nobody will unlock.
func yieldUntilIdle() {
	runnable := []metrics.Sample{{Name: "/sched/goroutines/runnable:goroutines"}}
	for {
		runtime.Gosched()
		metrics.Read(runnable)
		if runnable[0].Value.Uint64() == 0 {
			return
		}
	}
}

type incarnation struct {
	host    *Host
	node    Node
	started chan struct{}
}

// runIncarnation answers inputs until their channel is closed, which is a crash. Each incarnation has its
// own bubble, whose clock stops at the crash. So goroutines that leak cannot disturb later incarnations.
func runIncarnation(t *testing.T, inputs <-chan input, answers chan<- answer, start func(*Host, Start) Node) {
	defer func() {
		const leak = "main bubble goroutine has exited"
		if cause := recover(); cause != nil && !strings.Contains(fmt.Sprint(cause), leak) {
			panic(cause)
		}
	}()
	synctest.Test(t, func(*testing.T) {
		var r incarnation
		for in := range inputs {
			if in.Type == "start" {
				r.start(in.Start, start)
			} else {
				r.dispatch(in)
			}
			synctest.Wait()
			answers <- r.answer(in)
		}
		close(r.host.crashed)
		if r.node != nil {
			go r.node.Stop()
		}
	})
}

func (r *incarnation) start(in Start, start func(*Host, Start) Node) {
	rand.Seed(in.Seed)
	if seedRuntime != nil {
		seedRuntime(uint64(in.Seed))
	}
	r.host = &Host{
		seed:    in.Seed,
		crashed: make(chan struct{}),
		calls:   map[int]int{},
		pending: map[string]chan []byte{},
	}
	r.started = make(chan struct{})
	go func() {
		r.node = start(r.host, in)
		close(r.started)
	}()
}

func (r *incarnation) dispatch(in input) {
	switch in.Type {
	case "timeout":
		time.Sleep(Tick)
	case "synced":
		for range in.Count {
			r.host.syncOldest()
			synctest.Wait()
		}
	case "message":
		r.receive(in.From, in.Message)
	case "requests":
		for _, q := range in.Requests {
			r.spawn(func() { r.request(q) })
		}
	default:
		r.spawn(func() { r.node.Command(in.Command) })
	}
}

// spawn runs work until it blocks. The work first waits for the node, whose start may wait for the disk.
func (r *incarnation) spawn(work func()) {
	go func() {
		Await(r.host, r.started)
		work()
	}()
	synctest.Wait()
}

func (r *incarnation) receive(from int, m message) {
	if m.Answers != "" {
		r.host.finishCall(m.Answers, m.Body)
		return
	}
	r.spawn(func() {
		if reply := r.node.Serve(from, m.Type, m.Body); reply != nil && m.Call != "" {
			r.host.send(from, message{Type: m.Type + "_reply", Answers: m.Call, Body: Encode(reply)})
		}
	})
}

func (r *incarnation) request(q request) {
	reply := Object{"id": q.ID, "type": "not_leader"}
	if q.Type == "put" {
		if at, err := r.node.Put(q.Key, q.Value); err == nil {
			reply = Object{"id": q.ID, "type": "written", "at": at}
		}
	} else if value, at, err := r.node.Get(q.Key); err == nil {
		reply = Object{"id": q.ID, "type": "value", "value": Encode(value), "at": at}
	}
	r.host.emit(func() { r.host.outputs.Replies = append(r.host.outputs.Replies, reply) })
}

func (r *incarnation) answer(in input) answer {
	out := answer{Seq: in.Seq}
	if r.node != nil {
		out.Status = r.node.Status()
		// Status may have asked one of the library's goroutines.
		synctest.Wait()
	}
	out.outputs = r.host.outputs
	r.host.outputs = outputs{}
	if in.Type == "start" || in.Type == "timeout" {
		out.Timer = "tick"
	}
	return out
}
