// Runs a command five times over the Mesos HTTP API, and continues through failovers. See docs/mesos/frameworks.md.
//
//	go run examples/hello-framework.go [COMMAND]    # MESARCH_MASTERS names masters other than those of `mesarch dev`
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"time"
)

const (
	taskCPUs = 0.1
	taskMem  = 32
	timeout  = 45 * time.Second // three heartbeats
)

type object = map[string]any

type id struct {
	Value string `json:"value"`
}

type offer struct {
	ID        id
	AgentID   id `json:"agent_id"`
	Resources []struct {
		Name   string
		Scalar struct{ Value float64 }
	}
}

type event struct {
	Type       string
	Subscribed struct {
		FrameworkID id `json:"framework_id"`
	}
	Offers struct{ Offers []offer }
	Update struct {
		Status struct {
			TaskID               id `json:"task_id"`
			AgentID              id `json:"agent_id"`
			State, Message, UUID string
		}
	}
	Error struct{ Message string }
}

type framework struct {
	command, leader, streamID string
	frameworkID               *id
	waiting, taskNumber       int
	launched                  map[string]bool
}

// main tries the masters in turn. After any failure it subscribes again, and reconciliation repairs its state.
func main() {
	f := framework{command: "echo hello; sleep 1", waiting: 5, launched: map[string]bool{}}
	if len(os.Args) > 1 {
		f.command = os.Args[1]
	}
	masters := []string{"http://127.0.0.1:5050", "http://127.0.0.1:5051", "http://127.0.0.1:5052"}
	if list := os.Getenv("MESARCH_MASTERS"); list != "" {
		masters = strings.Split(list, ",")
	}
	for i := 0; ; i++ {
		err := f.subscribe(masters[i%len(masters)])
		if err == nil {
			return
		}
		log.Printf("%s: %v", f.leader, err)
		time.Sleep(500 * time.Millisecond)
	}
}

// subscribe handles events until all tasks have ended, or until the stream or a call fails.
func (f *framework) subscribe(master string) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	idle := time.AfterFunc(timeout, cancel)
	defer idle.Stop()

	f.leader, f.streamID = master+"/api/v1/scheduler", ""
	info := object{"id": f.frameworkID, "name": "hello", "user": "", "failover_timeout": 600, "capabilities": []object{{"type": "PARTITION_AWARE"}}}
	response, err := f.post(ctx, "SUBSCRIBE", object{"framework_info": info})
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode/100 == 4 {
		log.Fatal(responseError("SUBSCRIBE", response))
	}
	if response.StatusCode != http.StatusOK {
		return responseError("SUBSCRIBE", response)
	}
	// The client has followed any redirect, so this URL is the leader's.
	f.leader, f.streamID = response.Request.URL.String(), response.Header.Get("Mesos-Stream-Id")

	for stream := bufio.NewReader(response.Body); ; idle.Reset(timeout) {
		e, err := readEvent(stream)
		if err != nil {
			return err
		}
		if e.Type == "ERROR" {
			if f.isDone() {
				return nil // the reply to TEARDOWN was lost
			}
			log.Fatal(e.Error.Message)
		}
		if err := f.handle(e); err != nil {
			return err
		}
		if f.isDone() {
			return f.call("TEARDOWN", nil)
		}
	}
}

// readEvent reads RecordIO: a length, a line feed, and that many bytes.
func readEvent(stream *bufio.Reader) (e event, err error) {
	var length uint32
	if _, err = fmt.Fscanln(stream, &length); err != nil {
		return e, err
	}
	record := make([]byte, length)
	if _, err = io.ReadFull(stream, record); err == nil {
		err = json.Unmarshal(record, &e)
	}
	return e, err
}

func (f *framework) post(ctx context.Context, kind string, fields object) (*http.Response, error) {
	call := object{"type": kind, "framework_id": f.frameworkID}
	if fields != nil {
		call[strings.ToLower(kind)] = fields
	}
	body, err := json.Marshal(call)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, "POST", f.leader, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Accept", "application/json")
	if f.streamID != "" {
		request.Header.Set("Mesos-Stream-Id", f.streamID)
	}
	return http.DefaultClient.Do(request)
}

func (f *framework) call(kind string, fields object) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	response, err := f.post(ctx, kind, fields)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusAccepted {
		return responseError(kind, response)
	}
	return nil
}

func responseError(kind string, response *http.Response) error {
	text, _ := io.ReadAll(response.Body)
	return fmt.Errorf("%s: %d %s", kind, response.StatusCode, text)
}

func (f *framework) isDone() bool {
	return f.waiting == 0 && len(f.launched) == 0
}

func (f *framework) handle(e event) error {
	switch e.Type {
	case "SUBSCRIBED":
		f.frameworkID = &e.Subscribed.FrameworkID
		fmt.Println("subscribed as", f.frameworkID.Value)
		tasks := []object{}
		for taskID := range f.launched {
			tasks = append(tasks, object{"task_id": id{taskID}})
		}
		return f.call("RECONCILE", object{"tasks": tasks})
	case "OFFERS":
		for _, o := range e.Offers.Offers {
			tasks := []object{}
			for f.waiting > 0 && fits(o, len(tasks)+1) {
				tasks = append(tasks, f.newTask(o))
			}
			launch := object{"type": "LAUNCH", "launch": object{"task_infos": tasks}} // no tasks: declines the offer
			if err := f.call("ACCEPT", object{"offer_ids": []id{o.ID}, "operations": []object{launch}}); err != nil {
				return err
			}
		}
	case "UPDATE":
		status := e.Update.Status
		fmt.Println(status.TaskID.Value, status.State, status.Message)
		switch status.State {
		case "TASK_DROPPED", "TASK_UNKNOWN": // it never started
			if f.launched[status.TaskID.Value] {
				f.waiting++
			}
			fallthrough
		case "TASK_FINISHED", "TASK_FAILED", "TASK_KILLED", "TASK_ERROR", "TASK_GONE", "TASK_GONE_BY_OPERATOR":
			delete(f.launched, status.TaskID.Value)
		}
		if status.UUID != "" {
			return f.call("ACKNOWLEDGE", object{"agent_id": status.AgentID, "task_id": status.TaskID, "uuid": status.UUID})
		}
	}
	return nil
}

// newTask records the task before it is sent, because an ACCEPT without a reply may still take effect.
func (f *framework) newTask(o offer) object {
	f.taskNumber++
	f.waiting--
	taskID := fmt.Sprint("hello-", f.taskNumber)
	f.launched[taskID] = true
	resources := []object{
		{"name": "cpus", "type": "SCALAR", "scalar": object{"value": taskCPUs}},
		{"name": "mem", "type": "SCALAR", "scalar": object{"value": taskMem}},
	}
	return object{"name": taskID, "task_id": id{taskID}, "agent_id": o.AgentID, "command": object{"value": f.command}, "resources": resources}
}

// fits reports whether the offer has room for this many tasks.
func fits(o offer, tasks int) bool {
	offered := map[string]float64{}
	for _, resource := range o.Resources {
		offered[resource.Name] += resource.Scalar.Value
	}
	return offered["cpus"] >= taskCPUs*float64(tasks) && offered["mem"] >= taskMem*float64(tasks)
}
