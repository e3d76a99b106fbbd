// Decrypts NoriKV's files without NoriKV. It follows docs/formats/encrypted-file.md and backup-repository.md, and needs
// only Go's standard library. KEY_FILE holds one key.
//
//	go run decrypt.go KEY_FILE FILE                  prints the content of a table, a log segment or another file
//	go run decrypt.go KEY_FILE REPOSITORY BACKUP_ID  authenticates a backup, and prints its users, snapshots and logs
package main

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	log.SetFlags(0)
	check(len(os.Args) == 3 || len(os.Args) == 4, "usage: decrypt KEY_FILE (FILE | REPOSITORY BACKUP_ID)")
	key := unbase64(strings.TrimSpace(string(read(os.Args[1]))))
	if len(os.Args) == 3 {
		must(os.Stdout.Write(decryptFile(key, read(os.Args[2]))))
	} else {
		must(os.Stdout.Write(decryptBackup(key, os.Args[2], os.Args[3])))
	}
}

func decryptFile(key, file []byte) []byte {
	check(len(file) >= 64 && string(file[:8]) == "\xce\xcf\xd2\xc9\xc5\xce\xc3\xd2", "the file is not encrypted")
	crc := crc32.Checksum(file[:60], crc32.MakeTable(crc32.Castagnoli))
	check(binary.LittleEndian.Uint32(file[60:]) == crc, "the header is damaged")
	check(binary.LittleEndian.Uint32(file[8:]) == 1, "the format is unknown")
	checkKeyID(key, hex.EncodeToString(file[12:28]))
	block := must(aes.NewCipher(derive(key, file[28:60], "nori file 1")))
	cipher.NewCTR(block, make([]byte, 16)).XORKeyStream(file[64:], file[64:])
	return file[64:]
}

// A manifest or an index object. Fields of type any are only authenticated.
type manifest struct {
	ClusterID, Sequence, TimeMs, Kind, FeatureLevel, Verified, GroupCount, GroupOfShard any
	Parent, KeyID, Mac, Users                                                           string
	Objects                                                                             [][]any
	Groups                                                                              []group
}

type group struct {
	Group                                        int
	Position, Checksum, TimeMs, SnapshotPosition any
	Index                                        *float64
	Snapshot, Log                                [][]any
}

type backup struct {
	dir     string
	state   manifest
	objects map[float64][]any
	groups  map[int]group
}

func (b *backup) readSealed(name string) (m manifest) {
	text := read(b.dir, name)
	check(len(text) > 77 && string(text[11:75]) == hash(text[77:]), name+" is damaged")
	check(json.Unmarshal(text, &m) == nil, name+" is malformed")
	for _, object := range m.Objects {
		b.objects[object[0].(float64)] = object
	}
	return m
}

// load applies a manifest after its parents, and gives each group its whole lists of pieces.
func (b *backup) load(name string) {
	m := b.readSealed(name)
	if m.Parent != "" {
		b.load(m.Parent)
		m.GroupCount, m.GroupOfShard = b.state.GroupCount, b.state.GroupOfShard
		if m.Users == "" {
			m.Users = b.state.Users
		}
	}
	b.state = m
	for _, g := range m.Groups {
		if g.SnapshotPosition == nil {
			old := b.groups[g.Group]
			g.SnapshotPosition, g.Snapshot, g.Log = old.SnapshotPosition, old.Snapshot, append(old.Log, g.Log...)
		}
		for g.Index != nil {
			listed := b.readSealed("objects/" + b.objects[*g.Index][1].(string)).Groups
			old := listed[slices.IndexFunc(listed, func(other group) bool { return other.Group == g.Group })]
			g.Index, g.Snapshot, g.Log = old.Index, append(old.Snapshot, g.Snapshot...), append(old.Log, g.Log...)
		}
		b.groups[g.Group] = g
	}
}

func decryptBackup(key []byte, dir, id string) []byte {
	pattern := fmt.Sprintf("%010s-*.json", strings.TrimPrefix(id, "b"))
	names := must(filepath.Glob(filepath.Join(dir, "backups", pattern)))
	check(len(names) == 1, "there is no backup "+id)
	b := backup{dir: dir, objects: map[float64][]any{}, groups: map[int]group{}}
	b.load("backups/" + filepath.Base(names[0]))
	m := b.state
	checkKeyID(key, m.KeyID)

	// The digests and totals are computed from the pieces, so the MAC checks them too.
	var pieces [][]any
	groups := []any{}
	for _, number := range slices.Sorted(maps.Keys(b.groups)) {
		g, digest := b.groups[number], ""
		add := func(stream string, list [][]any) (total float64) {
			for _, piece := range list {
				digest = hash(toJSON(slices.Concat([]any{digest, stream}, b.objects[piece[0].(float64)], piece[1:])...))
				total += piece[2].(float64)
			}
			pieces = append(pieces, list...)
			return total
		}
		snapshotBytes := add("snapshot", g.Snapshot)
		logBytes := add("log", g.Log)
		groups = append(groups, []any{
			number, g.Position, g.Checksum, g.TimeMs, g.SnapshotPosition, snapshotBytes, logBytes, len(g.Log), digest,
		})
	}
	state := toJSON(m.ClusterID, m.Sequence, m.TimeMs, m.Kind, m.FeatureLevel, m.Verified,
		m.GroupCount, m.GroupOfShard, m.Users, groups)
	expected := mac(derive(key, nil, "norikv backup state"), state)
	check(hmac.Equal(expected, must(hex.DecodeString(m.Mac))), "the backup fails its MAC")

	content := [][]byte{unseal(key, m.Users[:64], unbase64(m.Users[64:]))}
	for _, piece := range pieces {
		object := read(dir, "objects", b.objects[piece[0].(float64)][1].(string))
		offset, size := int(piece[1].(float64)), int(piece[2].(float64))
		content = append(content, unseal(key, piece[4].(string), object[offset:offset+size]))
	}
	return bytes.Join(content, nil)
}

func unseal(key []byte, seal string, ciphertext []byte) []byte {
	saltAndTag := unbase64(seal)
	gcm := must(cipher.NewGCM(must(aes.NewCipher(derive(key, saltAndTag[:32], "norikv backup data")))))
	return must(gcm.Open(nil, make([]byte, 12), slices.Concat(ciphertext, saltAndTag[32:]), nil))
}

func checkKeyID(key []byte, id string) {
	check(hex.EncodeToString(mac(key, []byte("nori key id"))[:16]) == id, "this needs the key with ID "+id)
}

func mac(key, data []byte) []byte {
	h := hmac.New(sha256.New, key)
	h.Write(data)
	return h.Sum(nil)
}

func derive(key, salt []byte, info string) []byte {
	return must(hkdf.Key(sha256.New, key, salt, info, 32))
}

func hash(data []byte) string     { return fmt.Sprintf("%x", sha256.Sum256(data)) }
func toJSON(values ...any) []byte { return must(json.Marshal(values)) }
func read(path ...string) []byte  { return must(os.ReadFile(filepath.Join(path...))) }
func unbase64(text string) []byte { return must(base64.StdEncoding.DecodeString(text)) }

func check(ok bool, message string) {
	if !ok {
		log.Fatal(message)
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
