package recent

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"skein/manager/api/requestspb"
)

// begin is the start of a slice, after that of any store.
var begin = time.Now().Add(24 * time.Hour).Truncate(time.Hour)

// storeOf returns a store with the services "0", "1" and so on.
func storeOf(services int) *Store {
	var ids []string
	for i := range services {
		ids = append(ids, strconv.Itoa(i))
	}

	s := NewStore()
	s.SetServices(slices.Values(ids))
	return s
}

func request(path string, status int) *Request {
	return &Request{
		Began: begin, Duration: time.Millisecond, AtTask: time.Millisecond, Status: status, Method: "GET", Host: "shop.test", URL: &url.URL{Path: path},
		Client: netip.MustParseAddr("192.0.2.77"), TaskID: strings.Repeat("t", 25), IsLogged: true,
	}
}

func (s *Store) addMany(serviceID string, count int, r *Request) {
	for range count {
		s.Add(serviceID, r)
	}
}

func (s *Store) ask(q *requestspb.Query) *requestspb.Reply {
	q.AllServices = q.ServiceIds == nil
	if q.Limit == 0 {
		q.Limit = 10000
	}
	reply, _ := s.Recent(context.Background(), q)
	return reply
}

func TestWhatIsKeptOfARequest(t *testing.T) {
	word := "/" + strings.Repeat("w", 20)
	for _, tc := range []struct {
		name, host, path, client string
		isLogged                 bool
		want                     string
	}{
		{"masked", "a", "/reset/T0KEN", "192.0.2.77", false, "a/reset/* 192.0.2.0/24"},
		{"masked, IPv6", "a", "/", "2001:db8:1:2::3", false, "a/ 2001:db8:1::/48"},
		{"the longest pattern", "a", strings.Repeat(word, 9), "192.0.2.77", false, "a" + strings.Repeat(word, 3) + "/* 192.0.2.0/24"},
		{"logged", "a", "/reset/T0KEN", "192.0.2.77", true, "a/reset/T0KEN 192.0.2.77"},
		{"logged, with an escape", "a", "/\x1b", "2001:db8::3", true, "a/%1B 2001:db8::3"},
		{"a long path", "a", strings.Repeat("/", 9000), "192.0.2.77", true, "a" + strings.Repeat("/", maxPath-3) + "... 192.0.2.77"},
		{"a host that is no UTF-8", "\xff", "/", "192.0.2.77", true, "\uFFFD/ 192.0.2.77"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := storeOf(1)
			u := &url.URL{Path: tc.path, RawQuery: "key=secret"}
			s.Add("0", &Request{Began: begin, Host: tc.host, URL: u, Client: netip.MustParseAddr(tc.client), IsLogged: tc.isLogged})

			rec := s.ask(&requestspb.Query{}).Records[0]
			if got := rec.Host + rec.Path + " " + rec.Client; got != tc.want {
				t.Errorf("listed %q, want %q", got, tc.want)
			}

			byPath := s.ask(&requestspb.Query{Grouping: requestspb.Grouping_BY_PATH}).Groups[0]
			byClient := s.ask(&requestspb.Query{Grouping: requestspb.Grouping_BY_CLIENT}).Groups[0]
			if got := byPath.Key + " " + byClient.Key; got != tc.want {
				t.Errorf("summed up as %q, want %q", got, tc.want)
			}
		})
	}
}

func TestListAfterAFlood(t *testing.T) {
	s := storeOf(2)
	start := s.ask(&requestspb.Query{}).Position
	s.addMany("0", 3, request("/quiet", 404))
	s.Add("1", request("/broken", 500))
	s.addMany("1", 5000, request("/busy", 200))
	end := s.ask(&requestspb.Query{}).Position
	quiet := []string{"0"}

	for _, tc := range []struct {
		name           string
		query          *requestspb.Query
		records        int
		hasGap, missed bool
	}{
		{"all", &requestspb.Query{}, fullRequests + 4, true, false},
		{"the quiet service", &requestspb.Query{ServiceIds: quiet, After: start}, 3, false, false},
		{"the error", &requestspb.Query{MinStatus: 500, MaxStatus: 599, After: start}, 1, false, false},
		{"one status", &requestspb.Query{MinStatus: 404, MaxStatus: 404}, 3, true, false},
		{"a later time", &requestspb.Query{ServiceIds: quiet, Since: begin.Add(time.Second).UnixNano()}, 0, false, false},
		{"no service", &requestspb.Query{ServiceIds: []string{}}, 0, false, false},
		{"a follower that is current", &requestspb.Query{After: end}, 0, true, false},
		{"a follower that is behind", &requestspb.Query{After: start}, fullRequests + 4, true, true},
		{"a follower beyond the limit", &requestspb.Query{ServiceIds: quiet, After: start, Limit: 2}, 2, true, true},
		{"a follower of the daemon before", &requestspb.Query{ServiceIds: quiet, After: &requestspb.Position{Run: s.run + 1, Sequence: 1e9}}, 3, false, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			reply := s.ask(tc.query)
			hasGap := reply.CompleteSince > begin.UnixNano()
			if len(reply.Records) != tc.records || hasGap != tc.hasGap || reply.Missed != tc.missed {
				t.Errorf("%d records, gap %v, missed %v; want %d, %v, %v", len(reply.Records), hasGap, reply.Missed, tc.records, tc.hasGap, tc.missed)
			}
		})
	}
}

// The shares shrink meanwhile.
func TestAFollowerSeesEachRequestOnce(t *testing.T) {
	const services, each = 2 * fullShares, 100
	s := storeOf(services)
	var writers sync.WaitGroup
	for id := range services {
		writers.Go(func() {
			for i := range each {
				s.Add(strconv.Itoa(id), request(fmt.Sprint("/", i), 200+i%2*300))
				runtime.Gosched()
			}
		})
	}
	defer writers.Wait()

	seen := map[string]bool{}
	var position *requestspb.Position
	for position.GetSequence() < services*each {
		reply := s.ask(&requestspb.Query{After: position})
		position = reply.Position
		for _, rec := range reply.Records {
			if seen[rec.ServiceId+rec.Path] {
				t.Fatalf("got %v twice", rec)
			}
			seen[rec.ServiceId+rec.Path] = true
		}
	}
	if len(seen) != services*each {
		t.Errorf("saw %d requests, want %d", len(seen), services*each)
	}
}

func TestSumsCoverTheirPeriodDespiteAScan(t *testing.T) {
	s := storeOf(fullShares + 1)
	for age := range keptSlices {
		old := request("/old", 500)
		old.Began = begin.Add(time.Duration(age-keptSlices) * requestspb.SumSlice)
		s.Add("0", old)
	}

	slow := request("/slow", 500)
	slow.Duration = time.Second
	slow.AtTask = time.Second
	for i := 1; i <= 10000; i++ {
		s.Add("0", request(fmt.Sprint("/scan", i), 404))
		if i%1000 == 0 {
			s.Add("0", slow)
		}
	}

	shed := request("/slow", 503)
	shed.IsShed = true
	s.Add("0", shed)

	// These halve the shares.
	stream := request("/socket", 101)
	stream.Duration = time.Hour
	stream.AtTask = time.Hour
	stream.IsStream = true
	for id := range fullShares {
		s.Add(strconv.Itoa(id+1), stream)
	}

	groups := s.ask(&requestspb.Query{Grouping: requestspb.Grouping_BY_PATH, Since: begin.UnixNano(), Limit: 1}).Groups
	var got []string
	for _, g := range groups {
		got = append(got, fmt.Sprintf("%q %d %d %d %v %v", g.Key, g.Requests, g.Errors, g.Shed, time.Duration(g.Total), time.Duration(g.Longest)))
	}
	if want := []string{`"shop.test/slow" 11 10 1 10.001s 1s`, `"" 10032 0 0 10s 1ms`}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSumsByPathKeepRevisionsApart(t *testing.T) {
	s := storeOf(1)
	for revision := range uint64(3) {
		r := request("/cart", 200)
		r.Revision = revision
		s.addMany("0", int(revision)+1, r)
	}

	var got []string
	for _, g := range s.ask(&requestspb.Query{Grouping: requestspb.Grouping_BY_PATH}).Groups {
		got = append(got, fmt.Sprintf("%d of %q: %d", g.Revision, g.ServiceId, g.Requests))
	}
	if want := []string{`2 of "0": 3`, `1 of "0": 2`, `0 of "": 1`}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}

	if byClient := s.ask(&requestspb.Query{Grouping: requestspb.Grouping_BY_CLIENT}).Groups; len(byClient) != 1 {
		t.Errorf("one client has the sums %v", byClient)
	}
}

func heapBytes() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestWaitingRequestsPushOutNoSlowPath(t *testing.T) {
	s := storeOf(1)
	slow := request("/search", 200)
	slow.Duration = time.Second
	slow.AtTask = time.Second
	s.Add("0", slow)

	shed := request("/search", 503)
	shed.IsShed = true
	shed.AtTask = 0
	s.Add("0", shed)

	for i := range 2 * fullRows {
		queued := request(fmt.Sprint("/static/", i), 200)
		queued.IsLogged = true
		queued.Duration = 5 * time.Second
		s.Add("0", queued)
	}

	reply := s.ask(&requestspb.Query{Grouping: requestspb.Grouping_BY_PATH, Limit: 1})
	first := reply.Groups[0]
	if first.Key != "shop.test/search" || first.AtTask != int64(time.Second) || first.ReachedTask != 1 {
		t.Errorf("the first group is %v, want the search with one request and one second at its task", first)
	}
	if !reply.HasTaskTimes {
		t.Error("the reply looks like that of an older node")
	}
}

func cutRequest(path string, status int, kind requestspb.Cut) *Request {
	r := request(path, status)
	r.Cut = kind
	r.IsStream = kind != requestspb.Cut_RESPONSE
	r.Duration = 5 * time.Second
	r.AtTask = r.Duration
	return r
}

func TestCutResponsesOutlastADeployOfABusySite(t *testing.T) {
	s := storeOf(1)
	s.Add("0", request("/broken", 500))
	s.Add("0", cutRequest("/download", 200, requestspb.Cut_RESPONSE))
	s.addMany("0", 3, cutRequest("/events", 200, requestspb.Cut_STREAM))
	for i := range 1000 {
		s.Add("0", request(fmt.Sprint("/page/", i), 200))
	}
	s.addMany("0", 2000, cutRequest("/socket", 101, requestspb.Cut_WEBSOCKET))

	for _, tc := range []struct {
		name  string
		query *requestspb.Query
		want  map[string]int
	}{
		{"errors", &requestspb.Query{MinStatus: 500, MaxStatus: 599}, map[string]int{"/broken NOT_CUT": 1}},
		{"all", &requestspb.Query{}, map[string]int{"/broken NOT_CUT": 1, "/socket WEBSOCKET": fullRequests}},
		{"cut", &requestspb.Query{OnlyCut: true}, map[string]int{"/download RESPONSE": 1, "/events STREAM": 3, "/socket WEBSOCKET": fullCuts}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			listed := map[string]int{}
			for _, rec := range s.ask(tc.query).Records {
				listed[rec.Path+" "+rec.Cut.String()]++
			}
			if !maps.Equal(listed, tc.want) {
				t.Errorf("listed %v, want %v", listed, tc.want)
			}
		})
	}

	var counted []string
	for _, g := range s.ask(&requestspb.Query{CutsSince: begin.UnixNano()}).Cuts {
		counted = append(counted, fmt.Sprintf("%s cut=%d errors=%d", g.Key, g.Cuts(), g.Errors))
	}
	want := []string{"shop.test/download cut=1 errors=0", "shop.test/events cut=3 errors=0", "shop.test/socket cut=2000 errors=0"}
	if !slices.Equal(counted, want) {
		t.Errorf("counted %q, want %q", counted, want)
	}

	if later := s.ask(&requestspb.Query{CutsSince: begin.Add(time.Hour).UnixNano()}).Cuts; len(later) > 0 {
		t.Errorf("a later period has %v", later)
	}
}

func TestMemoryIsBounded(t *testing.T) {
	for _, services := range []int{fullShares, 8 * fullShares, maxServices, 2 * maxServices} {
		t.Run(fmt.Sprint(services, " services"), func(t *testing.T) {
			before := heapBytes()
			s := storeOf(services)
			r := request("/", 500)
			for id := range services {
				for i := range fullRequests/s.divisor + int(keptSlices) {
					r.Cut = requestspb.Cut(1 + i%cutKinds)
					r.Began = r.Began.Add(requestspb.SumSlice)
					s.Add(strconv.Itoa(id), r)
				}
			}

			used := heapBytes() - before
			t.Logf("%d KiB", used>>10)
			if used > MaxBytes {
				t.Errorf("%d bytes are in use, want at most %d", used, MaxBytes)
			}
			if full := s.ask(&requestspb.Query{Limit: 1}).Full; full != (services > maxServices) {
				t.Errorf("the node says that it is full: %v", full)
			}

			s.SetServices(slices.Values([]string{"0"}))
			s.Add("1", r) // was open while its service went
			if used := heapBytes() - before; used > MaxBytes/16 || s.inUse != 1 || s.divisor != 1 {
				t.Errorf("with one service left: %d bytes, %d in use, 1/%d of a share", used, s.inUse, s.divisor)
			}
		})
	}
}

func TestAddAllocatesNothing(t *testing.T) {
	s := storeOf(1)
	r := request("/products/123/reviews", 200)
	for _, r.IsLogged = range []bool{false, true} {
		if allocations := testing.AllocsPerRun(1000, func() { s.Add("0", r) }); allocations != 0 {
			t.Errorf("logged %v: %v allocations", r.IsLogged, allocations)
		}
	}
}

func BenchmarkAdd(b *testing.B) {
	for _, kinds := range []int{1, 32, 4096} {
		b.Run(fmt.Sprint(kinds, " paths and clients"), func(b *testing.B) {
			var requests []*Request
			for i := range kinds {
				r := request(fmt.Sprintf("/products/%c%c%c/123", 'a'+i%16, 'a'+i/16%16, 'a'+i/256), 200)
				r.Client = netip.AddrFrom4([4]byte{10, byte(i >> 8), byte(i), 1})
				r.IsLogged = false
				requests = append(requests, r)
			}

			s := storeOf(1)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				s.Add("0", requests[i%kinds])
			}
		})
	}
}
