package control

import (
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"
)

type strictSample struct {
	LogName string
	Delay   time.Duration
	Data    []byte
	Address netip.Addr
	List    []int
	Labels  map[string]string
}

func listOfZeros(n int) string { return `{"List":[0` + strings.Repeat(",0", n-1) + `]}` }

func TestUnmarshalStrictTakesValidJSON(t *testing.T) {
	for _, test := range []struct {
		name, data string
		want       strictSample
	}{
		{"a name in small letters", `{"logname":"a"}`, strictSample{LogName: "a"}},
		{"a duration in nanoseconds", `{"Delay":1000000000}`, strictSample{Delay: time.Second}},
		{"base64 with a line break", `{"Data":"eA\n=="}`, strictSample{Data: []byte("x")}},
		{"null", `{"List":null,"Labels":null,"Delay":null}`, strictSample{}},
		{"empty is not nil", `{"List":[],"Labels":{}}`, strictSample{List: []int{}, Labels: map[string]string{}}},
		{"keys that differ in case", `{"Labels":{"a":"1","A":"2"}}`, strictSample{Labels: map[string]string{"a": "1", "A": "2"}}},
		{"a backslash before u0000", `{"LogName":"\\u0000"}`, strictSample{LogName: `\u0000`}},
		{"the longest list", listOfZeros(maxElements), strictSample{List: make([]int, maxElements)}},
	} {
		t.Run(test.name, func(t *testing.T) {
			var got strictSample

			err := unmarshalStrict(at{object: "sample"}, []byte(test.data), &got)

			if err != nil || !reflect.DeepEqual(got, test.want) {
				t.Errorf("got %+v and error %v, want %+v", got, err, test.want)
			}
		})
	}
}

func TestUnmarshalStrictNamesTheFirstFault(t *testing.T) {
	for _, test := range []struct{ name, data, want string }{
		{"an underscore in a name", `{"Log_Name":"a"}`, "Log_Name: unknown field"},
		{"a field in two spellings", `{"LogName":"a","logname":"b"}`, "LogName: the field is given twice"},
		{"a key in two spellings", `{"Labels":{"a":"","\u0061":""}}`, `Labels["a"]: the name is given twice`},
		{"NUL in a key", `{"Labels":{"\u0000":""}}`, `Labels = "\x00": the text has a NUL byte`},
		{"NUL in the zone of an address", `{"Address":"fe80::1%\u0000"}`, `Address = "fe80::1%\x00": the text has a NUL byte`},
		{"bytes as an array", `{"Data":[1]}`, "Data = an array: want base64 text"},
		{"a fault before a NUL", `{"List":[1,true],"LogName":"\u0000"}`, "List[1] = true: want a whole number"},
		{"a fault after a NUL", `{"LogName":"\u0000","List":true}`, `LogName = "\x00": the text has a NUL byte`},
		{"one element too many", listOfZeros(maxElements + 1), "List: more than 10000 elements"},
	} {
		t.Run(test.name, func(t *testing.T) {
			err := unmarshalStrict(at{object: "sample"}, []byte(test.data), new(strictSample))

			if err == nil || !strings.HasPrefix(err.Error(), "invalid sample: "+test.want) {
				t.Errorf("got %v, want %s", err, test.want)
			}
		})
	}
}
