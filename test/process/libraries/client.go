// Usage: client go-redis single|sentinel|cluster default PORT...
// Increments the key named by each input line, and prints the reply or the error.
package main

import (
	"bufio"
	"fmt"
	"os"

	"gopkg.in/redis.v5"
)

func main() {
	var addresses []string
	for _, port := range os.Args[4:] {
		addresses = append(addresses, "127.0.0.1:"+port)
	}
	var client redis.Cmdable
	switch os.Args[2] {
	case "single":
		client = redis.NewClient(&redis.Options{Addr: addresses[0]})
	case "sentinel":
		client = redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "test", SentinelAddrs: addresses})
	default:
		client = redis.NewClusterClient(&redis.ClusterOptions{Addrs: addresses})
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if count, err := client.Incr(lines.Text()).Result(); err != nil {
			fmt.Printf("%q\n", err.Error())
		} else {
			fmt.Println(count)
		}
	}
}
