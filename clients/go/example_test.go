package norikv_test

import (
	"context"
	"fmt"
	"log"

	norikv "github.com/norikv/norikv/clients/go"
)

// The examples need a cluster, so go test only compiles them.
var (
	ctx = context.Background()
	db  *norikv.Client
)

func ExampleClient_Txn() {
	result, err := db.Txn(ctx).
		Then(norikv.Increment("{bank}:ann", -30, norikv.Min(0)), norikv.Increment("{bank}:bob", 30)).
		Commit()
	if err != nil {
		log.Fatal(err)
	}
	if !result.Succeeded {
		fmt.Println("insufficient funds in", result.Failure.Key)
	}
}

func ExampleClient_Transact() {
	members, err := db.Transact(ctx, func(tx *norikv.Tx) ([]string, error) {
		members, err := tx.GetJSON[[]string]("team:red")
		if err != nil {
			return nil, err
		}
		members = append(members, "cy")
		return members, tx.PutJSON("team:red", members)
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(members)
}

func ExampleClient_Watch() {
	for batch, err := range db.Watch(ctx, norikv.WatchRequest{Prefixes: []string{"config:"}, Initial: true}) {
		if err != nil {
			log.Fatal(err)
		}
		if batch.Reset {
			fmt.Println("discard all keys")
		}
		for _, change := range batch.Changes {
			fmt.Printf("%s %s %s\n", change.Kind, change.Key, change.Value)
		}
	}
}

// The leader is the holder of a lock, until it loses it.
func ExampleClient_Lock() {
	lock, err := db.Lock(ctx, "scheduler:leader", norikv.LockValue([]byte("host-a:9000")))
	if err != nil {
		log.Fatal(err)
	}
	defer lock.Unlock()
	fmt.Println("leading with token", lock.Token())
	<-lock.Context().Done()
	fmt.Println(lock.Err())
}
