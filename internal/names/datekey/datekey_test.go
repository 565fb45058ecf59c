package datekey

import "testing"

func TestNextKey(t *testing.T) {
	for key, want := range map[string]string{
		"2028-02-28": "2028-02-29", "2026-12-31T23": "2027-01-01T00", "2026-12": "2027-01", "2026/11/30": "2026/12/01",
		"orders-20261130-eu": "orders-20261201-eu", "2026113023": "2026120100", "v2000-2026-11-30": "v2000-2026-12-01",
		"2026": "", "7": "", "2026-02-30": "", "2026-11-30T06:15": "", "120261130": "", "2026-11-30T6": "",
	} {
		got := ""
		if k, ok := Parse(key); ok {
			got = k.Add(1).String()
			if k.Add(14).Sub(k) != 14 {
				t.Errorf("%s: 14 steps later is %d steps away", key, k.Add(14).Sub(k))
			}
		}
		if got != want {
			t.Errorf("after %s comes %q, want %q", key, got, want)
		}
	}
}
