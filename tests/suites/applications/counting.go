// counting go-redis|redigo master|plain ADDRESS…: see tests/integration/clients/counting_clients.py.
package main

import (
	"fmt"
	"os"
	"time"

	redigo "github.com/gomodule/redigo/redis"
	"gopkg.in/redis.v5"
)

func main() {
	library, role, addresses := os.Args[1], os.Args[2], os.Args[3:]
	password, key := os.Getenv("PASSWORD"), fmt.Sprint("n", os.Getpid())
	client := redis.NewClient(&redis.Options{Addr: addresses[0], Password: password})
	if role == "master" {
		client = redis.NewFailoverClient(
			&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: addresses, Password: password})
	}
	increment := func() (int64, error) { return client.Incr(key).Result() }
	if library == "redigo" {
		connection, err := redigo.Dial("tcp", addresses[0], redigo.DialPassword(password))
		if err != nil {
			panic(err)
		}
		increment = func() (int64, error) { return redigo.Int64(connection.Do("INCR", key)) }
	}
	for ; ; time.Sleep(20 * time.Millisecond) {
		if count, err := increment(); err != nil {
			fmt.Println("error", err)
		} else {
			fmt.Println("ok", count)
		}
	}
}
