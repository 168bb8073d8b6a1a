// raftpipe's JSON frames for Go. They are described in tools/lab/README.md.
//
// To write a Raft server, implement Server and call Run. To use the shipped one, start
// `raftpipe --json`, encode Frames to its standard input, and call Frames on its standard output.
package main

import (
	"encoding/json"
	"io"
	"log"
	"math/rand"
	"os"
	"time"
)

// Frame has the fields of all types of frames. Commands and snapshots stay in base64.
type Frame struct {
	Type     string          `json:"type"`
	Me       int             `json:"me"`
	Count    int             `json:"count"`
	From     int             `json:"from"`
	To       int             `json:"to"`
	ID       int             `json:"id"`
	Index    int             `json:"index"`
	Term     int             `json:"term"`
	Leader   bool            `json:"leader"`
	Command  string          `json:"command"`
	Snapshot string          `json:"snapshot"`
	Message  json.RawMessage `json:"message,omitempty"`
	State    json.RawMessage `json:"state,omitempty"`
	Now      *int64          `json:"now,omitempty"`
	Seed     int64           `json:"seed,omitempty"`
	Lockstep bool            `json:"lockstep,omitempty"`
}

// Server is described in raft.go. Its methods are called one at a time, so it needs no locks.
type Server interface {
	OnStart(me, count int, state json.RawMessage, snapshot string)
	Status() (term int, leader bool)
	OnTick()
	OnRequest(from int, message json.RawMessage) (reply any)
	OnReply(from int, message json.RawMessage)
	OnCommand(command string) (index int)
	OnSnapshot(index int, snapshot string)
}

// LabState is what the grader draws and checks besides the term. Fields may be left empty.
type LabState struct {
	Role   string `json:"role,omitempty"` // "follower", "candidate" or "leader"
	Vote   *int   `json:"vote"`           // nil or negative: no vote in this term
	Commit int    `json:"commit"`
	Base   int    `json:"base"` // the snapshot's last index
	Log    []int  `json:"log"`  // the terms of the entries after Base; nil: not reported
}

// LockstepServer takes its time from LabNow and its random numbers from LabRand, and starts no
// goroutines. The grader runs it in virtual time. Any other Server runs in real time.
type LockstepServer interface {
	Server
	DescribeState() LabState
}

// LabRand is seeded by the grader.
var LabRand = rand.New(rand.NewSource(time.Now().UnixNano()))

// LabNow replaces time.Now. Use LabNow().Sub(t) instead of time.Since(t).
var LabNow = time.Now

// Send sends a request. Its reply may reach OnReply late, twice or never.
func Send(to int, message any) { write(Frame{Type: "Q", To: to, Message: encode(message)}) }

// Save replaces what is on the disk.
func Save(state any, snapshot string) {
	write(Frame{Type: "D", State: encode(state), Snapshot: snapshot})
}

// Apply gives the next committed command to the application.
func Apply(index int, command string) { write(Frame{Type: "A", Index: index, Command: command}) }

// Install replaces the application's state with a snapshot from the leader.
func Install(index, term int, snapshot string) {
	write(Frame{Type: "a", Index: index, Term: term, Snapshot: snapshot})
}

// Frames delivers what it reads, and closes the channel when the input ends.
func Frames(input io.Reader) <-chan Frame {
	frames := make(chan Frame)
	go func() {
		defer close(frames)
		for decoder := json.NewDecoder(input); decoder.More(); {
			var frame Frame
			check(decoder.Decode(&frame))
			frames <- frame
		}
	}()
	return frames
}

// Run serves until standard input ends.
func Run(server Server) {
	os.Stdout = os.Stderr // fmt.Println goes to the story
	frames := Frames(os.Stdin)
	var ticks <-chan time.Time
	for {
		select {
		case frame, open := <-frames:
			if !open {
				return
			}
			if lockstep, ok := server.(LockstepServer); ok && frame.Now != nil {
				runLockstepFrame(lockstep, frame)
				continue
			}
			if ticks == nil {
				ticks = time.Tick(10 * time.Millisecond)
			}
			handle(server, frame)
		case <-ticks:
		}
		server.OnTick()
	}
}

func runLockstepFrame(server LockstepServer, frame Frame) {
	LabNow = func() time.Time { return time.UnixMilli(*frame.Now) }
	if frame.Type == "I" {
		LabRand.Seed(frame.Seed)
	}
	handle(server, frame)
	server.OnTick()
	term, leader := server.Status()
	check(output.Encode(struct {
		Type   string `json:"type"`
		Term   int    `json:"term"`
		Leader bool   `json:"leader"`
		LabState
	}{"t", term, leader, server.DescribeState()}))
}

func handle(server Server, frame Frame) {
	switch frame.Type {
	case "I":
		if string(frame.State) == `""` {
			frame.State = nil
		}
		server.OnStart(frame.Me, frame.Count, frame.State, frame.Snapshot)
	case "R":
		reply := server.OnRequest(frame.From, frame.Message)
		write(Frame{Type: "r", ID: frame.ID, Message: encode(reply)})
	case "P":
		server.OnReply(frame.From, frame.Message)
	case "N":
		server.OnSnapshot(frame.Index, frame.Snapshot)
	case "S", "G":
		answer := Frame{Type: "s", ID: frame.ID}
		_, answer.Lockstep = server.(LockstepServer)
		answer.Term, answer.Leader = server.Status()
		if frame.Type == "S" && answer.Leader {
			answer.Index = server.OnCommand(frame.Command)
		}
		write(answer)
	}
}

var output = json.NewEncoder(os.Stdout)

func write(frame Frame) { check(output.Encode(frame)) }

func encode(value any) json.RawMessage {
	data, err := json.Marshal(value)
	check(err)
	return data
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
