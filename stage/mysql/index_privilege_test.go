package mysql

import "testing"

func TestAllowsIndex(t *testing.T) {
	for grant, want := range map[string]bool{
		"ALL PRIVILEGES ON *.*":               true,
		"SELECT, INDEX, ALTER ON `my_shop`.*": true,
		"INDEX ON `my\\_shop`.*":              true,
		"INDEX ON `m_\\_%`.*":                 true,
		"INDEX ON `my_shop`.`a``b`":           true,
		"INDEX ON `my_shop`.`a`":              false,
		"INDEX ON `my%`.`a``b`":               false,
		"INDEX ON `my.shop`.*":                false,
		"INDEX ON `my`.*":                     false,
		"CREATE, ALTER ON *.*":                false,
		"`INDEX`":                             false,
	} {
		if got := allowsIndex("GRANT "+grant+" TO `u`@`%`", "my_shop", "a`b"); got != want {
			t.Errorf("GRANT %s: got %v, want %v", grant, got, want)
		}
	}
}
