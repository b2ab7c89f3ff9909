// Prints the keys and types of the documents that one release of Talos reads. write.ts runs it, with possible kinds as arguments.
package main

import (
	"encoding"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"

	"github.com/siderolabs/talos/pkg/machinery/config/configloader"
	"github.com/siderolabs/talos/pkg/machinery/config/types/v1alpha1"
)

// adapters/machineconfig/release.ts explains the fields.
type shape struct {
	Is      string           `json:"is"`
	Pointer bool             `json:"pointer,omitempty"`
	Merge   string           `json:"merge,omitempty"`
	Words   []string         `json:"words,omitempty"`
	Zero    string           `json:"zero,omitempty"`
	Of      *shape           `json:"of,omitempty"`
	Keys    map[string]shape `json:"keys,omitempty"`
}

type document struct {
	ControlPlanesOnly bool     `json:"controlPlanesOnly,omitempty"`
	Excludes          []string `json:"excludes,omitempty"`
	shape
}

func documentOf(value any) document {
	t := reflect.TypeOf(value).Elem()
	d := document{shape: structOf(t), ControlPlanesOnly: has(t, "ControlplaneOnlyDocument")}
	if conflicting, ok := value.(interface{ ConflictsWithKinds() []string }); ok {
		d.Excludes = conflicting.ConflictsWithKinds()
	}
	return d
}

func has(t reflect.Type, method string) bool {
	_, found := reflect.PointerTo(t).MethodByName(method)
	return found
}

func shapeOf(t reflect.Type) (s shape) {
	kind := t.Kind()
	switch {
	case kind == reflect.Pointer:
		s = shapeOf(t.Elem())
		s.Pointer = true
	case kind == reflect.Map, kind == reflect.Slice && t.Elem().Kind() != reflect.Uint8:
		of := shapeOf(t.Elem())
		s = shape{Is: kind.String(), Of: &of}
	case has(t, "UnmarshalText") && kind >= reflect.Int && kind <= reflect.Uint64:
		s = shape{Is: "word", Words: wordsOf(t), Zero: fmt.Sprint(reflect.Zero(t).Interface())}
	case strings.HasPrefix(t.Name(), "PEMEncoded"):
		s = structOf(t)
		// A part that is missing is read as an empty one, which replaces the old part.
		s.Merge = "replace"
		for key := range s.Keys {
			s.Keys[key] = shape{Is: "Base64Bytes"}
		}
	case has(t, "UnmarshalText"), has(t, "UnmarshalYAML"), t.Name() == "Duration":
		s = shape{Is: t.Name()}
	case kind == reflect.Struct:
		s = structOf(t)
	default:
		s = shape{Is: kind.String()}
	}
	if has(t, "Merge") {
		s.Merge = t.Name()
	}
	return s
}

func structOf(t reflect.Type) shape {
	keys := map[string]shape{}
	for i := range t.NumField() {
		field := t.Field(i)
		tags := strings.Split(field.Tag.Get("yaml"), ",")
		if tags[0] == "-" || !field.IsExported() && !field.Anonymous {
			continue
		}
		s := shapeOf(field.Type)
		if field.Tag.Get("merge") == "replace" {
			s.Merge = "replace"
		}
		switch inline := slices.Contains(tags[1:], "inline"); {
		case inline && s.Is == "map":
			return s
		case inline:
			maps.Copy(keys, s.Keys)
		case tags[0] == "":
			keys[strings.ToLower(field.Name)] = s
		default:
			keys[tags[0]] = s
		}
	}
	return shape{Is: "struct", Keys: keys}
}

// The words of an enumeration are those that it prints and reads again.
func wordsOf(t reflect.Type) (words []string) {
	for number := range 1 << min(t.Bits(), 16) {
		word := fmt.Sprint(reflect.ValueOf(number).Convert(t).Interface())
		if reflect.New(t).Interface().(encoding.TextUnmarshaler).UnmarshalText([]byte(word)) == nil {
			words = append(words, word)
		}
	}
	return words
}

func main() {
	kinds := map[string]document{"v1alpha1": documentOf(&v1alpha1.Config{})}
	for _, kind := range os.Args[1:] {
		head := "apiVersion: v1alpha1\nkind: " + kind
		config, err := configloader.NewFromBytes([]byte(head))
		if err != nil {
			config, err = configloader.NewFromBytes([]byte(head + "\nname: a"))
		}
		if err == nil {
			kinds[kind] = documentOf(config.Documents()[0])
		} else if !strings.Contains(err.Error(), "not registered") {
			panic(err)
		}
	}
	if err := json.NewEncoder(os.Stdout).Encode(kinds); err != nil {
		panic(err)
	}
}
