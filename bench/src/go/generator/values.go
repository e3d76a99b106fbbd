package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"sync"
)

const distinctOrders = 4096

// randomValues returns a source of incompressible values. Equal ones would compress with their neighbours in a table.
func randomValues[T string | []byte](size int) func() T {
	bytes := make([]byte, poolBytes+size)
	for at := range bytes {
		bytes[at] = byte(rand.Uint32())
	}
	all := T(bytes)
	return func() T {
		at := rand.IntN(poolBytes)
		return all[at : at+size]
	}
}

// orderValues returns a source of JSON documents of about this size.
func orderValues(size int) func() []byte {
	orders := sync.OnceValue(func() (all [][]byte) {
		for range distinctOrders {
			all = append(all, newOrder(size))
		}
		return all
	})
	return func() []byte { return orders()[rand.IntN(distinctOrders)] }
}

func newOrder(size int) (text []byte) {
	pick := func(words ...string) string { return words[rand.IntN(len(words))] }
	customer := rand.IntN(1e6)
	order := map[string]any{
		"id":        fmt.Sprintf("%016x", rand.Uint64()),
		"createdAt": fmt.Sprintf("2026-%02d-%02dT%02d:%02d:00Z", 1+rand.IntN(12), 1+rand.IntN(28), rand.IntN(24), rand.IntN(60)),
		"status":    pick("open", "paid", "shipped", "delivered", "returned"),
		"customer":  map[string]any{"id": customer, "email": fmt.Sprintf("customer%d@example.com", customer)},
	}
	const itemBytes = 100
	for items := []any{}; len(text)+itemBytes/2 < size || text == nil; {
		name := pick("Blue", "Green", "Small", "Large", "Steel", "Wooden") + " " + pick("lamp", "chair", "kettle", "shelf", "mug")
		items = append(items, map[string]any{
			"sku":        fmt.Sprintf("SKU-%06d", rand.IntN(1e6)),
			"name":       name,
			"quantity":   1 + rand.IntN(5),
			"priceCents": rand.IntN(50_000),
			"currency":   pick("EUR", "USD", "JPY"),
		})
		order["items"] = items
		text = must(json.Marshal(order))
	}
	return text
}
