package norikv

import (
	"reflect"
	"sync"
)

// jsonTargets keeps an aborted run's data out of the next run. Decoding merges into its target, so a target that
// outlives a run is first set back to what it held before. One that the function declares is new in each run, and so
// keeps its defaults. The zero value is ready for use.
type jsonTargets struct {
	mu  sync.Mutex
	run int
	// saved has the pointers, maps and slices that decoding could reach.
	saved map[visit]*savedTarget
	// owned has the keys of this run in entryOwners.
	owned []*byte
}

type savedTarget struct {
	// place keeps the address from being reused.
	place, content reflect.Value
	// left is what a pointer's target held after the latest run that decoded into it.
	left reflect.Value
	run  int
}

// entryOwners finds the *jsonTargets for an entry by the address of its value. A field for that would break programs
// that compare entries.
var entryOwners sync.Map

// own makes [Entry.DecodeJSON] of this value call rewind, until the run ends.
func (t *jsonTargets) own(value []byte) {
	if len(value) > 0 {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.owned = append(t.owned, &value[0])
		entryOwners.Store(&value[0], t)
	}
}

func (t *jsonTargets) beginRun() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for at, saved := range t.saved {
		if saved.run == t.run && at.of.Kind() == reflect.Pointer {
			saved.left = shallowCopy(reflect.Pointer, saved.place)
		}
	}
	t.run++
}

func (t *jsonTargets) endRun() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, address := range t.owned {
		entryOwners.Delete(address)
	}
	t.owned = nil
}

// rewind restores the parts of target that an earlier run has decoded into, and saves the others.
func (t *jsonTargets) rewind(target any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.saved == nil {
		t.saved = map[visit]*savedTarget{}
	}
	t.walk(reflect.ValueOf(target))
}

func (t *jsonTargets) walk(v reflect.Value) {
	switch v.Kind() {
	case reflect.Interface:
		t.walk(v.Elem())
	case reflect.Pointer:
		if !v.IsNil() && t.enter(visit{v.Pointer(), 0, v.Type()}, v.Elem()) {
			t.walk(v.Elem())
		}
	case reflect.Map:
		if !v.IsNil() && t.enter(visit{v.Pointer(), 0, v.Type()}, v) {
			for _, element := range v.Seq2() {
				t.walk(element)
			}
		}
	case reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Slice {
			// Decoding also reuses the spare capacity.
			if v = v.Slice(0, v.Cap()); v.Len() == 0 || !t.enter(visit{v.Pointer(), v.Len(), v.Type()}, v) {
				return
			}
		}
		for i := 0; i < v.Len() && isComposite(v.Type().Elem()); i++ {
			t.walk(v.Index(i))
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if isJSONField(field) {
				t.walk(value)
			}
		}
	}
}

// enter saves or restores one place. It returns false if this run has done so already.
func (t *jsonTargets) enter(at visit, place reflect.Value) bool {
	saved := t.saved[at]
	switch kind := at.of.Kind(); {
	case saved == nil:
	case saved.run == t.run:
		return false
	case kind == reflect.Map:
		place.Clear()
		copyEntries(place, saved.content)
	case kind == reflect.Slice:
		reflect.Copy(place, saved.content)
	default:
		copyFields(place, saved.content, saved.left)
	}
	t.saved[at] = &savedTarget{place: place, content: shallowCopy(at.of.Kind(), place), run: t.run}
	return true
}

// shallowCopy copies what a pointer, map or slice refers to.
func shallowCopy(kind reflect.Kind, place reflect.Value) reflect.Value {
	content := reflect.New(place.Type()).Elem()
	switch kind {
	case reflect.Map:
		content.Set(reflect.MakeMap(place.Type()))
		copyEntries(content, place)
	case reflect.Slice:
		content = reflect.AppendSlice(content, place)
	default:
		copyFields(content, place, content)
	}
	return content
}

func copyEntries(to, from reflect.Value) {
	for key, element := range from.Seq2() {
		to.SetMapIndex(key, element)
	}
}

// copyFields sets the fields of to that are still as in expected; the function has given the others a value for this
// run. It leaves alone what decoding cannot set, such as an unexported mutex.
func copyFields(to, from, expected reflect.Value) {
	if to.Kind() == reflect.Struct && !(decodesItself(to.Type()) && to.CanSet()) {
		for field, value := range to.Fields() {
			if isJSONField(field) {
				copyFields(value, from.FieldByIndex(field.Index), expected.FieldByIndex(field.Index))
			}
		}
	} else if to.CanSet() && reflect.DeepEqual(to.Interface(), expected.Interface()) {
		to.Set(from)
	}
}
