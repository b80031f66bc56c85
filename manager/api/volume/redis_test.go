package volume

import "testing"

func TestRedisUsesUndeclared(t *testing.T) {
	for _, test := range []struct {
		name string
		slot RedisSlot
		want bool
	}{
		{name: "a new Redis 7", slot: RedisSlot{Persists: true, ImageDeclares: true}},
		{name: "a new Redis 8", slot: RedisSlot{Persists: true}, want: true},
		{name: "from 7 to 8", slot: RedisSlot{Persists: true, HasDeclared: true}},
		{name: "from 8 to 7", slot: RedisSlot{Persists: true, ImageDeclares: true, HasUndeclared: true}, want: true},
		{name: "Redis 7 with the files of both", slot: RedisSlot{Persists: true, ImageDeclares: true, HasDeclared: true, HasUndeclared: true}},
		{name: "Redis 8 with the files of both", slot: RedisSlot{Persists: true, HasDeclared: true, HasUndeclared: true}, want: true},
		{name: "a cache from 7 to 8", slot: RedisSlot{HasDeclared: true}, want: true},
		{name: "a cache from 8 to 7", slot: RedisSlot{ImageDeclares: true, HasUndeclared: true}},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := test.slot.UsesUndeclared(); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
