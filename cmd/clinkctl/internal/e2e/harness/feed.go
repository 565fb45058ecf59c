package harness

import (
	"fmt"
	"strings"
)

// Night is one file of a feed whose schema drifts.
type Night struct {
	Name, Text string
	Rows       int   // without the bad one
	Micrograms int64 // the sum of kg over those rows, in millionths
}

// Feed returns nine nights, as csv or ndjson. The columns are id, kg, fee, code and coupon.
//
//	1, 6  no rows
//	2     fee is NULL, and kg is an integer
//	3     fee has values
//	4     kg has two decimal places
//	5     coupon is absent
//	7     channel is new, and the last kg has six decimal places
//	8     one code is not a number, which makes its row bad
//	9     channel and coupon are absent
func Feed(format string) (nights []Night) {
	const rows = 40
	for n := 1; n <= 9; n++ {
		night, names := Night{Name: fmt.Sprintf("%02d.%s", n, format)}, []string{"id", "kg", "fee", "code"}
		if n != 5 && n != 9 {
			names = append(names, "coupon")
		}
		if n == 7 || n == 8 {
			names = append(names, "channel")
		}
		if format == "csv" {
			night.Text = strings.Join(names, ",") + "\n"
		}
		for i := 1; i <= rows && n != 1 && n != 6; i++ {
			values := map[string]string{"id": fmt.Sprint(100*n + i), "kg": fmt.Sprint(i), "code": fmt.Sprint(500 + i), "coupon": `"SALE"`, "channel": `"web"`}
			kg := int64(i) * 1e6
			if n > 2 {
				values["fee"] = fmt.Sprint(i)
			}
			if n == 7 && i == rows {
				values["kg"], kg = values["kg"]+".000001", kg+1
			} else if n >= 4 {
				values["kg"], kg = values["kg"]+".25", kg+250_000
			}
			if n == 8 && i == 7 {
				values["code"] = `"x9"`
			} else {
				night.Rows, night.Micrograms = night.Rows+1, night.Micrograms+kg
			}
			night.Text += feedLine(format, names, values)
		}
		nights = append(nights, night)
	}
	return nights
}

// feedLine formats a row whose values are JSON, or "" for NULL.
func feedLine(format string, names []string, values map[string]string) string {
	fields := make([]string, len(names))
	for i, name := range names {
		value := values[name]
		if format == "csv" {
			fields[i] = strings.Trim(value, `"`)
		} else {
			fields[i] = fmt.Sprintf("%q:%s", name, value)
			if value == "" {
				fields[i] += "null"
			}
		}
	}
	if format == "csv" {
		return strings.Join(fields, ",") + "\n"
	}
	return "{" + strings.Join(fields, ",") + "}\n"
}

// FeedTotals returns the number of good rows and their sum of kg, separated by a bar.
func FeedTotals(nights []Night) string {
	var rows, sum int64
	for _, n := range nights {
		rows, sum = rows+int64(n.Rows), sum+n.Micrograms
	}
	return fmt.Sprintf("%d|%d.%06d", rows, sum/1e6, sum%1e6)
}
