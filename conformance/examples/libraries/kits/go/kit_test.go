package kit

import (
	"bytes"
	"encoding/json"
	"os"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
)

// toy writes each put under a lock, and asks n1 for each get.
type toy struct {
	host  *Host
	lock  sync.Mutex
	index uint64
}

func startToy(host *Host, in Start) Node {
	if len(in.Records) == 0 {
		host.Sync("formatted")
	}
	return &toy{host: host}
}

func (n *toy) Serve(from int, kind string, body []byte) any {
	if kind == "remind" {
		time.Sleep(Tick / 2)
		n.host.Send(from, "reminder", json.RawMessage(body))
	}
	return json.RawMessage(body)
}

func (n *toy) Put(_, value string) (Position, error) {
	n.lock.Lock()
	defer n.lock.Unlock()
	n.host.Write(value)
	n.index++
	return Position{1, n.index}, nil
}

func (n *toy) Get(key string) (value *string, at Position, err error) {
	err = n.host.Call(1, "ask", key, &value, Tick*3/2)
	return value, at, err
}

func (n *toy) Command(Command) {}
func (n *toy) Status() Status  { return Status{} }
func (n *toy) Stop()           {}

func TestTheScriptGetsItsAnswers(t *testing.T) {
	runtime.GOMAXPROCS(1)
	lines := map[byte][]string{}
	for line := range strings.Lines(string(Must(os.ReadFile("../tokio/script.txt")))) {
		lines[line[0]] = append(lines[line[0]], line[1:])
	}
	var answers bytes.Buffer
	serve(t, strings.NewReader(strings.Join(lines['>'], "")), &answers, nil, startToy)
	for i, expected := range lines['<'] {
		answer := Must(answers.ReadBytes('\n'))
		if !reflect.DeepEqual(Decode[outputs](answer), Decode[outputs]([]byte(expected))) {
			t.Errorf("input%sanswer %sexpected%s", lines['>'][i], answer, expected)
		}
	}
}
