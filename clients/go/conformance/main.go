// The conformance driver of the Go client. See clients/README.md.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math"
	"os"
	"strconv"
	"sync"
	"time"

	"go.opentelemetry.io/otel/propagation"

	norikv "github.com/norikv/norikv/clients/go"
)

type request struct {
	ID          int       `json:"id"`
	Op          string    `json:"op"`
	TimeoutMs   int       `json:"timeoutMs"`
	Key         []byte    `json:"key"`
	Keys        [][]byte  `json:"keys"`
	Value       []byte    `json:"value"`
	TTLMs       *float64  `json:"ttlMs"`
	ExpiresAtMs *float64  `json:"expiresAtMs"`
	KeepTTL     *bool     `json:"keepTtl"`
	IfAbsent    bool      `json:"ifAbsent"`
	IfVersion   *string   `json:"ifVersion"`
	Consistency string    `json:"consistency"`
	Atomic      bool      `json:"atomic"`
	Operations  []request `json:"operations"`
	Prefix      []byte    `json:"prefix"`
	Start       []byte    `json:"start"`
	After       []byte    `json:"after"`
	End         []byte    `json:"end"`
	Limit       int       `json:"limit"`
	Reverse     bool      `json:"reverse"`
	Fail        bool      `json:"fail"`
	Cancelled   bool      `json:"cancelled"`
	Traceparent string    `json:"traceparent"`
	WithExpiry  bool      `json:"withExpiry"`
	KeysOnly    bool      `json:"keysOnly"`
	All         bool      `json:"all"`
	CancelAs    string    `json:"cancelAs"`

	Snapshot *bool     `json:"snapshot"`
	JSON     any       `json:"json"`
	Action   string    `json:"action"`
	Steps    []request `json:"steps"`
	Request  *request  `json:"request"`
	Always   bool      `json:"always"`
	Catch    bool      `json:"catch"`
	Version  *string   `json:"version"`
	Absent   bool      `json:"absent"`
	Present  bool      `json:"present"`

	InRuns      []int    `json:"inRuns"`
	Outside     *request `json:"outside"`
	Direct      *request `json:"direct"`
	MaxAttempts *int     `json:"maxAttempts"`
	VersionsOf  [][]byte `json:"versionsOf"`
	Field       string   `json:"field"`
	To          any      `json:"to"`
	Via         string   `json:"via"`

	Layout []string          `json:"layout"`
	Parts  []string          `json:"parts"`
	Text   *string           `json:"text"`
	Delete bool              `json:"delete"`
	Bounds map[string]string `json:"bounds"`

	Checks []check      `json:"checks"`
	Reads  [][]byte     `json:"reads"`
	Writes []request    `json:"writes"`
	Type   string       `json:"type"`
	By     *json.Number `json:"by"`
	Min    *json.Number `json:"min"`
	Max    *json.Number `json:"max"`

	Name               string   `json:"name"`
	Prefixes           [][]byte `json:"prefixes"`
	Initial            bool     `json:"initial"`
	Partial            bool     `json:"partial"`
	Cursor             string   `json:"cursor"`
	ProgressIntervalMs int      `json:"progressIntervalMs"`
	Try                bool     `json:"try"`

	Client               string   `json:"client"`
	Endpoints            []string `json:"endpoints"`
	TLS                  *bool    `json:"tls"`
	CAFile               *string  `json:"caFile"`
	CAPem                *string  `json:"caPem"`
	ServerName           *string  `json:"serverName"`
	Token                *string  `json:"token"`
	Callback             bool     `json:"callback"`
	Lazy                 bool     `json:"lazy"`
	PipelineUpgrade      *bool    `json:"pipelineUpgrade"`
	ClusterID            *string  `json:"clusterId"`
	PendingOperationsMax *int     `json:"pendingOperationsMax"`
}

type response map[string]any

func invalid(message string) error {
	return &norikv.Error{Code: norikv.ErrInvalidArgument, Message: message}
}

func unsupported(op string) error { return &norikv.Error{Code: "UNSUPPORTED", Message: op} }

// ttl returns NoExpiry if the request has no TTL.
func (r request) ttl() (time.Duration, error) {
	if r.TTLMs == nil {
		return norikv.NoExpiry, nil
	}
	nanoseconds := *r.TTLMs * float64(time.Millisecond)
	if math.Abs(nanoseconds) >= math.MaxInt64 {
		return 0, invalid("ttlMs does not fit a time.Duration")
	}
	return time.Duration(nanoseconds), nil
}

func withExpiry(result response, expiresAt time.Time) response {
	if !expiresAt.IsZero() {
		result["expiresAtMs"] = expiresAt.UnixMilli()
	}
	return result
}

func valueOf(entry norikv.Entry) response {
	return withExpiry(response{"value": notNil(entry.Value), "version": entry.Version}, entry.ExpiresAt)
}

func stringsOf(keys [][]byte) []string {
	texts := make([]string, len(keys))
	for i, key := range keys {
		texts[i] = string(key)
	}
	return texts
}

func (r request) forPut() ([]norikv.PutOption, error) {
	var options []norikv.PutOption
	if r.TTLMs != nil {
		ttl, err := r.ttl()
		if err != nil {
			return nil, err
		}
		options = append(options, norikv.TTL(ttl))
	}
	if r.ExpiresAtMs != nil {
		options = append(options, norikv.ExpiresAt(time.UnixMicro(int64(*r.ExpiresAtMs*1000))))
	}
	if r.KeepTTL != nil && *r.KeepTTL {
		options = append(options, norikv.KeepTTL())
	} else if r.KeepTTL != nil && r.TTLMs == nil && r.ExpiresAtMs == nil {
		options = append(options, norikv.TTL(norikv.NoExpiry))
	}
	if r.IfAbsent {
		options = append(options, norikv.IfAbsent())
	}
	if r.IfVersion != nil {
		var version norikv.Version
		if err := version.UnmarshalText([]byte(*r.IfVersion)); err != nil {
			return nil, err
		}
		options = append(options, norikv.IfVersion(version))
	}
	return options, nil
}

// optionsFor converts the options of a request to those of a call. It reports one that the compiler would reject.
func optionsFor[To, From any](given []From, err error) ([]To, error) {
	options := make([]To, len(given))
	for i, option := range given {
		var ok bool
		if options[i], ok = any(option).(To); !ok {
			return nil, invalid(fmt.Sprintf("The call does not take a %T", option))
		}
	}
	return options, err
}

func (r request) operation() (norikv.Operation, error) {
	if r.Op == "delete" {
		options, err := optionsFor[norikv.DeleteOption](r.forPut())
		return norikv.Delete(string(r.Key), options...), err
	}
	options, err := r.forPut()
	if r.Op == "putJson" {
		return norikv.PutJSON(string(r.Key), r.JSON, options...), err
	}
	return norikv.Put(string(r.Key), r.Value, options...), err
}

func (r request) context() (context.Context, context.CancelFunc) {
	headers := propagation.MapCarrier{"traceparent": r.Traceparent}
	ctx := propagation.TraceContext{}.Extract(context.Background(), headers)
	if r.TimeoutMs > 0 && !r.Cancelled {
		return context.WithTimeout(ctx, time.Duration(r.TimeoutMs)*time.Millisecond)
	}
	ctx, cancel := context.WithCancel(ctx)
	if r.Cancelled {
		cancel()
	}
	return ctx, cancel
}

var errCallback = errors.New("the function failed")

func (r request) increment(current norikv.Entry, found bool) ([]byte, error) {
	if r.Outside != nil {
		if err := r.nested(norikv.Outside(context.Background()), *r.Outside); err != nil {
			return nil, err
		}
	}
	if r.Direct != nil {
		if err := r.nested(context.Background(), *r.Direct); err != nil {
			return nil, err
		}
	}
	switch {
	case r.Fail:
		return nil, errCallback
	case r.Action == "delete":
		return nil, norikv.DeleteKey
	case r.Action == "keep":
		return nil, norikv.KeepKey
	case !found:
		return []byte("1"), nil
	}
	count, err := strconv.Atoi(string(current.Value))
	return []byte(strconv.Itoa(count + 1)), err
}

// withRead makes a call with the request's read options.
func (r request) withRead[O any](call func(options ...O) (response, error)) (response, error) {
	options, err := optionsFor[O](r.forScan(), nil)
	if err != nil {
		return nil, err
	}
	return call(options...)
}

func (r request) level() []norikv.ReadOption {
	switch r.Consistency {
	case "linearizable":
		return []norikv.ReadOption{norikv.Linearizable()}
	case "lease":
		return []norikv.ReadOption{norikv.Lease()}
	case "stale":
		return []norikv.ReadOption{norikv.Stale(0)}
	}
	return nil
}

func (r request) forScan() []norikv.ReadOption {
	options := r.level()
	if r.WithExpiry {
		options = append(options, norikv.IncludeExpiry())
	}
	if r.KeysOnly {
		options = append(options, norikv.KeysOnly())
	}
	if r.Snapshot != nil && *r.Snapshot {
		options = append(options, norikv.InSnapshot())
	} else if r.Snapshot != nil {
		options = append(options, norikv.NoSnapshot())
	}
	return options
}

func (r request) keyRange() norikv.Range {
	return norikv.Range{Prefix: string(r.Prefix), Start: string(r.Start), End: string(r.End),
		After: string(r.After), Limit: r.Limit, Reverse: r.Reverse, All: r.Prefix == nil}
}

// By name: each client, what its token callback returns, and the function that cancels a call.
var clients, tokens, cancels sync.Map

func (r request) forConnect() []norikv.Option {
	var options []norikv.Option
	if r.ServerName != nil {
		options = append(options, norikv.WithServerName(*r.ServerName))
	}
	if r.TLS != nil && *r.TLS {
		options = append(options, norikv.WithTLS(nil))
	} else if r.TLS != nil {
		options = append(options, norikv.WithoutTLS())
	}
	if r.CAFile != nil {
		options = append(options, norikv.WithCAFile(*r.CAFile))
	}
	if r.CAPem != nil {
		options = append(options, norikv.WithCA([]byte(*r.CAPem)))
	}
	if r.Callback {
		tokens.Store(r.Client, *r.Token)
		options = append(options, norikv.WithTokenFunc(func(context.Context) (string, error) {
			token, _ := tokens.Load(r.Client)
			return token.(string), nil
		}))
	} else if r.Token != nil {
		options = append(options, norikv.WithToken(*r.Token))
	}
	if r.PipelineUpgrade != nil && !*r.PipelineUpgrade {
		options = append(options, norikv.WithoutPipelineUpgrade())
	}
	if r.Lazy {
		options = append(options, norikv.WithLazyConnect())
	}
	if r.ClusterID != nil {
		options = append(options, norikv.WithClusterID(*r.ClusterID))
	}
	if r.PendingOperationsMax != nil {
		options = append(options, norikv.WithPendingOperationsMax(*r.PendingOperationsMax))
	}
	if r.TimeoutMs > 0 {
		options = append(options, norikv.WithTimeout(time.Duration(r.TimeoutMs)*time.Millisecond))
	}
	return options
}

func perform(ctx context.Context, r request) (response, error) {
	named, _ := clients.Load(r.Client)
	db, _ := named.(*norikv.Client)
	switch r.Op {
	case "connect":
		db, err := norikv.Connect(ctx, r.Endpoints, r.forConnect()...)
		if err == nil {
			clients.Store(r.Client, db)
		}
		return response{}, err
	case "close":
		return response{}, db.Close()
	case "setToken":
		tokens.Store(r.Client, *r.Token)
		return response{}, nil
	case "get":
		return r.withRead(func(options ...norikv.GetOption) (response, error) {
			return got(db.Get(ctx, string(r.Key), options...))
		})
	case "getMany":
		return r.withRead(func(options ...norikv.GetManyOption) (response, error) {
			return r.gotMany(db.GetMany(ctx, stringsOf(r.Keys), options...))
		})
	case "getJson":
		value, err := db.GetJSON[any](ctx, string(r.Key))
		return response{"json": value}, err
	case "setJson":
		return response{}, setJSON(ctx, db, r)
	case "scanJson", "watchJson":
		return listJSON(ctx, db, r)
	case "putJson":
		options, err := r.forPut()
		if err != nil {
			return nil, err
		}
		if r.JSON == nil {
			r.JSON = json.RawMessage("null")
		}
		version, err := db.PutJSON(ctx, string(r.Key), r.JSON, options...)
		return response{"version": version}, err
	case "put":
		options, err := r.forPut()
		if err != nil {
			return nil, err
		}
		version, err := db.Put(ctx, string(r.Key), r.Value, options...)
		return response{"version": version}, err
	case "update":
		options, err := optionsFor[norikv.UpdateOption](r.forPut())
		if err != nil {
			return nil, err
		}
		if r.MaxAttempts != nil {
			options = append(options, norikv.MaxAttempts(*r.MaxAttempts))
		}
		return r.withRead(func(levels ...norikv.UpdateOption) (response, error) {
			stored, err := db.Update(ctx, string(r.Key), r.increment, append(options, levels...)...)
			return response{"value": stored.Value, "version": stored.Version}, err
		})
	case "delete":
		options, err := optionsFor[norikv.DeleteOption](r.forPut())
		if err != nil {
			return nil, err
		}
		result, err := db.Delete(ctx, string(r.Key), options...)
		return response{"deleted": result.Deleted, "version": result.Version}, err
	case "batch":
		return batch(ctx, db, r)
	case "txn":
		return txn(ctx, db, r)
	case "increment":
		by, options, err := r.forIncrement()
		if err != nil {
			return nil, err
		}
		if r.WithExpiry {
			value, expiresAt, err := db.IncrementWithExpiry(ctx, string(r.Key), by, options...)
			return withExpiry(response{"value": strconv.FormatInt(value, 10)}, expiresAt), err
		}
		value, err := db.Increment(ctx, string(r.Key), by, options...)
		return response{"value": strconv.FormatInt(value, 10)}, err
	case "touch":
		return touch(ctx, db, r)
	case "watchOpen", "watchNext", "watchClose":
		return useWatch(ctx, db, r)
	case "lock":
		return lock(ctx, db, r)
	case "lockWrite", "lockLost", "unlock":
		return useLock(ctx, r)
	case "cancel":
		cancel, _ := cancels.Load(r.Name)
		cancel.(context.CancelFunc)()
		return response{}, nil
	case "count":
		return counted(db.Count(ctx, r.keyRange(), r.forScan()...))
	case "deletePrefix":
		var options []norikv.DeletePrefixOption
		if r.All {
			options = append(options, norikv.AllowEmptyPrefix())
		}
		deleted, err := db.DeletePrefix(ctx, string(r.Prefix), options...)
		return response{"deleted": deleted}, err
	case "deleteRange":
		keys := r.keyRange()
		keys.All = false
		deleted, err := db.DeleteRange(ctx, keys)
		return response{"deleted": deleted}, err
	case "scan":
		return scanned(db.Scan(ctx, r.keyRange(), r.forScan()...))
	case "keyFormat":
		return keyFormat(ctx, db, r)
	case "page":
		return paged(db.Page(ctx, r.keyRange(), r.Cursor, r.forScan()...))
	case "snapshot":
		return snapshot(ctx, db, r)
	case "transact":
		return transact(ctx, db, r)
	}
	return nil, unsupported(r.Op)
}

func batch(ctx context.Context, db *norikv.Client, r request) (response, error) {
	operations := make([]norikv.Operation, len(r.Operations))
	for i, each := range r.Operations {
		var err error
		if operations[i], err = each.operation(); err != nil {
			return nil, err
		}
	}
	do := db.WriteEach
	if r.Atomic {
		do = db.Batch
	}
	done, err := do(ctx, operations...)
	results := make([]response, len(done))
	for i, result := range done {
		results[i] = response{"version": result.Version}
		if r.Operations[i].Op == "delete" {
			results[i]["deleted"] = result.Deleted
		}
	}
	return response{"results": results}, err
}

// logged returns what logging an error with its causes would print.
func logged(err error) (text string) {
	for ; err != nil; err = errors.Unwrap(err) {
		text += fmt.Sprintf("%+v\n", err)
	}
	return text
}

// notNil keeps an empty value from being encoded as JSON null.
func notNil(value []byte) []byte {
	if value == nil {
		return []byte{}
	}
	return value
}

func main() {
	if len(os.Args) > 1 {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		db, err := norikv.Connect(ctx, os.Args[1:])
		cancel()
		if err != nil {
			log.Fatal(err)
		}
		clients.Store("", db)
	}
	var running sync.WaitGroup
	var output sync.Mutex
	lines := json.NewEncoder(os.Stdout)
	input := bufio.NewScanner(os.Stdin)
	input.Buffer(nil, 16<<20)
	for input.Scan() {
		var r request
		if err := json.Unmarshal(input.Bytes(), &r); err != nil {
			log.Fatal(err)
		}
		running.Go(func() {
			ctx, cancel := r.context()
			defer cancel()
			if r.CancelAs != "" {
				cancels.Store(r.CancelAs, cancel)
			}
			result, err := perform(ctx, r)
			if err == errCallback {
				err = &norikv.Error{Code: "CALLBACK", Message: err.Error()}
			}
			if known := (*norikv.Error)(nil); errors.As(err, &known) {
				failure := response{"code": known.Code, "message": known.Message, "logged": logged(err)}
				if known.Key != "" {
					failure["key"] = []byte(known.Key)
				}
				if known.LastKey != "" {
					failure["lastKey"] = []byte(known.LastKey)
				}
				if known.Current != (norikv.Version{}) {
					failure["current"] = known.Current
				}
				if r.Op == "deletePrefix" {
					failure["deleted"] = result["deleted"]
				}
				if r.Op == "transact" {
					failure["runs"] = result["runs"]
				}
				result = response{"error": withExpiry(failure, known.ExpiresAt)}
			} else if err != nil {
				result = response{"error": response{"code": "INTERNAL", "message": err.Error()}}
			}
			result["id"] = r.ID
			output.Lock()
			defer output.Unlock()
			if err := lines.Encode(result); err != nil {
				log.Fatal(err)
			}
		})
	}
	running.Wait()
	for _, db := range clients.Range {
		if err := db.(*norikv.Client).Close(); err != nil {
			log.Fatal(err)
		}
	}
}
