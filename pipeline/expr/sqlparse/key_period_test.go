package sqlparse

import "testing"

func TestSelectsKeyPeriod(t *testing.T) {
	for query, want := range map[string]bool{
		"SELECT * FROM t WHERE day = {key}":                                  true,
		"SELECT * FROM t WHERE {key} = day":                                  true,
		"SELECT * FROM t WHERE day <> {key}":                                 true,
		"SELECT * FROM t WHERE day = {key:%Y%m%d}":                           true,
		"SELECT * FROM t WHERE at >= {key}":                                  true,
		"SELECT * FROM t WHERE at > {key} AND at < {key}::date + 1":          true,
		"SELECT * FROM t WHERE at < DATE_ADD({key}, INTERVAL 1 DAY)":         true,
		"SELECT * FROM report({key})":                                        true,
		"SELECT * FROM t WHERE day = '2026-11-30'":                           true,
		"SELECT * FROM t WHERE at::date = CURRENT_DATE":                      true,
		"SELECT * FROM t WHERE date(at)=curdate()":                           true,
		"SELECT * FROM t WHERE day = current_date - 1":                       false,
		"SELECT * FROM t WHERE day = '2026-11-29'":                           false,
		"SELECT * FROM t WHERE created < '2026-11-30'":                       false,
		"SELECT * FROM t WHERE expires >= current_date":                      false,
		"SELECT * FROM t WHERE day = DATE '{date}'":                          true,
		"SELECT * FROM t WHERE day = {date-1}":                               false,
		"SELECT * FROM t WHERE current_date = day":                           true,
		"SELECT * FROM t WHERE at >= current_date AND at < current_date + 1": true,
		"SELECT * FROM t WHERE due < current_date + 14":                      false,
		"SELECT * FROM t":                                                    false,
		"SELECT * FROM t WHERE shop = {shop}":                                false,
		"SELECT {key} AS day, * FROM t":                                      false,
		"SELECT * FROM t WHERE created < {key}":                              false,
		"SELECT * FROM t WHERE since <= {key} AND until > {key}":             false,
		"SELECT * FROM t WHERE day = {key}::date - 1":                        false,
		"SELECT * FROM t WHERE day = CAST({key} AS date) - INTERVAL '1 day'": false,
		"SELECT * FROM t WHERE day = DATE_SUB({key}, INTERVAL 1 DAY)":        false,
		"SELECT * FROM t WHERE day = date({key}, '-1 day')":                  false,
		"SELECT * FROM t WHERE at >= {key}::date - 7 AND at < date({key})":   false,
	} {
		if got := SelectsKeyPeriod(query, "2026-11-30"); got != want {
			t.Errorf("%s: got %t, want %t", query, got, want)
		}
	}
}
