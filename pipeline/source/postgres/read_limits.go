package postgres

import (
	"context"
	"fmt"
	"strings"

	"github.com/clinkctl/clinkctl/internal/connector/dbconn"
	"github.com/clinkctl/clinkctl/stage"
)

// This file has the settings by which a server ends a long read: doctor's warnings about them, and the
// advice once one has done so.

const avoidStandbyConflicts = "read from the primary, or turn hot_standby_feedback on and raise max_standby_streaming_delay " +
	"in the standby's configuration or its provider's settings"

// Diagnose implements features.SourceDiagnoser. It does not warn about a limit that the user has set.
func (db *database) Diagnose(ctx context.Context, d *stage.Diagnosis) {
	if err := db.connect(ctx); err != nil {
		d.Fail("connection", err.Error(), "check the source's address and credentials")
		return
	}

	type readLimits struct {
		StatementTimeout, TransactionTimeout, StandbyDelay string
		LacksFeedback                                      bool
	}
	limits, err := dbconn.CollectOne[readLimits](db.Query(ctx, `SELECT current_setting('statement_timeout') AS statement_timeout,
		coalesce(current_setting('transaction_timeout', true), '0') AS transaction_timeout,
		current_setting('max_standby_streaming_delay') AS standby_delay,
		pg_is_in_recovery() AND NOT current_setting('hot_standby_feedback')::bool AS lacks_feedback`))
	if err != nil {
		d.Warn("time limits", err.Error(), "check the server's statement_timeout yourself")
		return
	}

	warn := func(setting, value string) {
		if value != "0" && !db.setByUser(setting) {
			d.Warn(setting, "the server ends a read that takes longer than "+value, db.howToLift(setting))
		}
	}
	warn("statement_timeout", limits.StatementTimeout)
	warn("transaction_timeout", limits.TransactionTimeout)

	if limits.LacksFeedback && limits.StandbyDelay != "-1" {
		d.Warn("standby", "a vacuum on the primary can cancel a read, because hot_standby_feedback is off and "+
			"max_standby_streaming_delay is "+limits.StandbyDelay, avoidStandbyConflicts)
	}
}

// withLimitHint adds the remedy to the error of a read that the server has ended. It returns other
// errors unchanged.
func (db *database) withLimitHint(err error) error {
	switch code := errorCode(err); {
	case code == queryCanceled && strings.Contains(err.Error(), "statement timeout"):
		return fmt.Errorf("%w; %s", err, db.howToLift("statement_timeout"))
	case code == transactionTimeout:
		return fmt.Errorf("%w; %s", err, db.howToLift("transaction_timeout"))
	case code == serializationFailure: // a read-only snapshot conflicts only with a standby's recovery
		return fmt.Errorf("%w; %s", err, avoidStandbyConflicts)
	}
	return err
}

// howToLift returns advice on lifting a time limit, which needs no privilege.
func (db *database) howToLift(setting string) string {
	addOption := "add options=-c%20" + setting + "%3D0 to the parameters of the source's URL"
	if db.leader == nil || dbconn.IsDirect(db.leader) {
		return "to lift the limit, " + addOption
	}

	// A pooler rejects or drops the options.
	return "to lift the limit, connect without the pooler and " + addOption +
		", or lift it for all new sessions of the job's role by running, as that role: ALTER ROLE CURRENT_USER SET " + setting + " = 0"
}
