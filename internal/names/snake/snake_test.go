package snake

import (
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// Outputs keep these names, so a result must never change.
func TestCase(t *testing.T) {
	for name, want := range map[string]string{
		"order_id":        "order_id",
		"Order ID":        "order_id",
		"orderId":         "order_id",
		"OrderID":         "order_id",
		"ORDER_ID":        "order_id",
		" order - id ":    "order_id",
		"order.id":        "order_id",
		"HTTPStatus":      "http_status",
		"userIDs":         "user_ids",
		"URLs":            "urls",
		"eMail":           "e_mail",
		"B2B":             "b2b",
		"address1":        "address1",
		"Address 1":       "address_1",
		"line1Text":       "line1_text",
		"2026 Sales":      "_2026_sales",
		"2026":            "_2026",
		"_id":             "_id",
		"__Row Kind":      "__row_kind",
		"a__b_":           "a__b_",
		"A__B_":           "a_b",
		"Unit Price (€)":  "unit_price",
		"Größe":           "größe",
		"Cafe\u0301 Name": "café_name",
		"НомерЗаказа":     "номер_заказа",
		"注文 番号":           "注文_番号",
		"%":               "unnamed",
		"":                "unnamed",
	} {
		if got := Case(name); got != want {
			t.Errorf("Case(%q) = %q, want %q", name, got, want)
		}
	}
}

// A job converts the names that it mentions without knowing whether they are converted already.
func TestCaseIsIdempotent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		once := Case(rapid.String().Draw(t, "name"))
		if twice := Case(once); twice != once {
			t.Fatalf("%q became %q", once, twice)
		}
	})
}

// A mask must cover its column in any case, although case decides where the underscores go.
func TestNamesThatDifferInCaseAreAlike(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.StringMatching(`[a-zA-ZäÄяЯ0-9_ .-]{1,12}`).Draw(t, "name")
		if !Alike(name, strings.ToUpper(name)) || !Alike(name, strings.ToLower(name)) {
			t.Fatalf("%q is not like its upper or lower case", name)
		}
	})

	if Alike("email", "email2") {
		t.Error("email is like email2")
	}
}
