// Usage: writer default|retries single|sentinel NAME HOST:PORT...
// A go-redis application for support/applications.py, which describes its input and output.
package main

import (
	"bufio"
	"fmt"
	"os"

	"gopkg.in/redis.v5"
)

const script = "return redis.call('HINCRBY', KEYS[1], ARGV[1], 1)"

func write(client *redis.Client, key string, kind string, id string, count int) (err error) {
	queue := func(pipeline *redis.Pipeline) error {
		for i := 0; i < count; i++ {
			pipeline.HIncrBy(key, id, 1)
		}
		return nil
	}
	switch kind {
	case "command":
		err = client.HIncrBy(key, id, 1).Err()
	case "script":
		err = client.Eval(script, []string{key}, id).Err()
	case "pipeline":
		_, err = client.Pipelined(queue)
	default:
		_, err = client.TxPipelined(queue)
	}
	return err
}

func main() {
	retries := map[string]int{"default": 0, "retries": 3}[os.Args[1]]
	key, addresses := os.Args[3], os.Args[4:]
	var client *redis.Client
	if os.Args[2] == "sentinel" {
		client = redis.NewFailoverClient(
			&redis.FailoverOptions{MasterName: "test", SentinelAddrs: addresses, MaxRetries: retries})
	} else {
		client = redis.NewClient(&redis.Options{Addr: addresses[0], MaxRetries: retries})
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var kind, id string
		var count int
		fmt.Sscan(lines.Text(), &kind, &id, &count)
		go func() {
			if err := write(client, key, kind, id, count); err != nil {
				fmt.Printf("%s %q\n", id, err.Error())
			} else {
				fmt.Println(id, "ok")
			}
		}()
	}
}
