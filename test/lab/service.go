// A solution of lab 5 that uses only the handout's frames. It finds a waiting client by its name and seq.
package main

import (
	"encoding/json"
	"os"
)

type request struct {
	Client, Op, Key, Value string
	Seq                    int
}

type state struct {
	Values map[string]string
	Last   map[string][2]int // by client: the seq and the result of its last append
}

func (s *state) execute(r request) any {
	if r.Op == "get" {
		return s.Values[r.Key]
	}
	if r.Seq > s.Last[r.Client][0] {
		s.Values[r.Key] += r.Value
		s.Last[r.Client] = [2]int{r.Seq, len(s.Values[r.Key])}
	}
	return s.Last[r.Client][1]
}

func main() {
	type output map[string]any
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	store, waiting := state{map[string]string{}, map[string][2]int{}}, map[request]int{}
	for {
		var frame struct {
			request
			Type      string
			ID, Index int
			Command   *request
			State     state
		}
		if in.Decode(&frame) != nil {
			return
		}
		switch frame.Type {
		case "request":
			out.Encode(output{"type": "propose", "command": frame.request})
			if in.Decode(&frame); frame.Index == 0 {
				out.Encode(output{"type": "refuse", "id": frame.ID})
			} else {
				waiting[frame.request] = frame.ID
			}
		case "apply":
			if frame.Command != nil {
				result := store.execute(*frame.Command)
				if id, found := waiting[*frame.Command]; found {
					delete(waiting, *frame.Command)
					out.Encode(output{"type": "reply", "id": id, "result": result})
				}
			}
		case "snapshot":
			out.Encode(output{"type": "state", "state": store})
		case "restore":
			store = frame.State
		}
		out.Encode(output{"type": "done"})
	}
}
