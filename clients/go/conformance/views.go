package main

import (
	"context"
	"errors"
	"slices"
	"strconv"

	norikv "github.com/norikv/norikv/clients/go"
)

// runSteps passes the steps that depend on the view to inView.
func runSteps(r request, run int, inView func(request) (response, error)) ([]response, error) {
	results := []response{}
	for _, step := range r.Steps {
		result, err := response{}, error(nil)
		switch {
		case step.Op == "fail":
			err = errCallback
		case step.Op == "client":
			err = r.nested(context.Background(), *step.Request)
		case step.Op != "outside":
			result, err = inView(step)
		case step.Always || slices.Contains(step.InRuns, run) || (step.InRuns == nil && run == 1):
			err = r.nested(norikv.Outside(context.Background()), *step.Request)
		}
		if known, ok := errors.AsType[*norikv.Error](err); ok && step.Catch {
			result = response{"caught": known.Code}
		} else if err != nil {
			return nil, err
		}
		results = append(results, result)
	}
	return results, nil
}

// nested executes a request on the client. ctx is not from a Tx, so only the goroutine identifies the caller.
func (r request) nested(ctx context.Context, inner request) error {
	inner.Client = r.Client
	_, err := perform(ctx, inner)
	if inner.Op == "watchOpen" && ctx == context.Background() {
		// A watch reports its errors in its loop.
		inner.Op = "watchNext"
		_, err = perform(ctx, inner)
	}
	return err
}

func snapshot(ctx context.Context, db *norikv.Client, r request) (response, error) {
	open := db.Snapshot
	if r.Prefix != nil {
		open = func(ctx context.Context, options ...norikv.LevelOption) (*norikv.Snapshot, error) {
			return db.SnapshotPrefix(ctx, string(r.Prefix), options...)
		}
	}
	levels, err := optionsFor[norikv.LevelOption](r.level(), nil)
	if err != nil {
		return nil, err
	}
	s, err := open(ctx, levels...)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	results, err := runSteps(r, 1, func(step request) (response, error) {
		switch step.Op {
		case "get":
			return got(s.Get(ctx, string(step.Key)))
		case "getMany":
			return step.gotMany(s.GetMany(ctx, stringsOf(step.Keys)))
		case "scan":
			return step.withRead(func(options ...norikv.ViewOption) (response, error) {
				return scanned(s.Scan(ctx, step.keyRange(), options...))
			})
		case "page":
			return step.withRead(func(options ...norikv.ViewOption) (response, error) {
				return paged(s.Page(ctx, step.keyRange(), step.Cursor, options...))
			})
		case "count":
			return counted(s.Count(ctx, step.keyRange()))
		case "close":
			return response{}, s.Close()
		}
		return nil, unsupported(step.Op)
	})
	return response{"results": results}, err
}

func transact(ctx context.Context, db *norikv.Client, r request) (response, error) {
	var written map[string]norikv.Version
	options, err := optionsFor[norikv.TransactOption](r.level(), nil)
	if err != nil {
		return response{"runs": 0}, err
	}
	options = append(options, norikv.VersionsTo(&written))
	if r.MaxAttempts != nil {
		options = append(options, norikv.MaxAttempts(*r.MaxAttempts))
	}
	runs := 0
	results, err := db.Transact(ctx, func(tx *norikv.Tx) ([]response, error) {
		runs++
		return runSteps(r, runs, func(step request) (response, error) {
			switch step.Op {
			case "get":
				if step.WithExpiry {
					return got(tx.GetWithExpiry(string(step.Key)))
				}
				return got(tx.Get(string(step.Key)))
			case "getMany":
				return step.gotMany(tx.GetMany(stringsOf(step.Keys)))
			case "scan":
				return step.withRead(func(options ...norikv.ViewOption) (response, error) {
					return scanned(tx.Scan(step.keyRange(), options...))
				})
			case "page":
				return step.withRead(func(options ...norikv.ViewOption) (response, error) {
					return paged(tx.Page(step.keyRange(), step.Cursor, options...))
				})
			case "count":
				return counted(tx.Count(step.keyRange()))
			}
			return response{}, step.buffer(tx)
		})
	}, options...)
	result := response{"results": results, "runs": runs}
	if r.VersionsOf != nil {
		versions := make([]any, len(r.VersionsOf))
		for i, key := range r.VersionsOf {
			if version, ok := written[string(key)]; ok {
				versions[i] = version
			}
		}
		result["versions"] = versions
	}
	return result, err
}

func (r request) buffer(tx *norikv.Tx) error {
	switch key := string(r.Key); r.Op {
	case "put":
		options, err := optionsFor[norikv.ExpiryOption](r.forPut())
		return errors.Join(err, tx.Put(key, r.Value, options...))
	case "delete":
		return tx.Delete(key)
	case "increment":
		by, options, err := r.forIncrement()
		return errors.Join(err, tx.Increment(key, by, options...))
	case "touch":
		ttl, err := r.ttl()
		return errors.Join(err, tx.Touch(key, ttl))
	case "check":
		built, err := check{r.Key, r.Version, r.Absent, r.Present}.build()
		return errors.Join(err, tx.Check(built))
	case "add":
		number, err := tx.GetJSON[int64](key)
		if err != nil && !errors.Is(err, norikv.ErrNotFound) {
			return err
		}
		by, err := r.By.Int64()
		return errors.Join(err, tx.Put(key, strconv.AppendInt(nil, number+by, 10)))
	}
	return unsupported(r.Op)
}
