package postgres

import (
	"bufio"
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/clinkctl/clinkctl/pipeline/source/internal/sqldb"
)

// Rows of every size meet the end of the buffer at every offset, between other messages.
func TestMessagesKeepOrder(t *testing.T) {
	var stream []byte
	var want []string
	for i := range 3000 {
		var message pgproto3.BackendMessage = &pgproto3.NoticeResponse{Message: "D"}
		text := "notice"
		if i%7 != 0 {
			value := fmt.Appendf(nil, "%*d", i%300, i)
			message, text = &pgproto3.DataRow{Values: [][]byte{value, nil}}, string(sqldb.AppendCell(sqldb.AppendCell(nil, value), nil))
		}
		encoded, err := message.Encode(nil)
		if err != nil {
			t.Fatal(err)
		}
		stream, want = append(stream, encoded...), append(want, text)
	}
	m := &messages{in: bufio.NewReaderSize(bytes.NewReader(stream), 256)}
	driver, taken := pgproto3.NewFrontend(m, nil), 0
	var got []string
	for range want {
		if cells, ok := m.takeRow(); ok {
			got, taken = append(got, string(cells)), taken+1
			continue
		}
		message, err := driver.Receive()
		if err != nil {
			t.Fatal(err)
		}
		text := "notice"
		if row, ok := message.(*pgproto3.DataRow); ok {
			text = string(sqldb.AppendCell(sqldb.AppendCell(nil, row.Values[0]), row.Values[1]))
		}
		got = append(got, text)
	}
	if !slices.Equal(got, want) || taken == 0 {
		t.Errorf("the messages differ, or none of them bypassed the driver (%d did)", taken)
	}
}
