package cli

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/config"
	"github.com/clinkctl/clinkctl/cmd/clinkctl/internal/ui"
	"github.com/clinkctl/clinkctl/internal/names/location"
	"github.com/clinkctl/clinkctl/pipeline/command/repair"
	"github.com/clinkctl/clinkctl/pipeline/plan"
	"github.com/clinkctl/clinkctl/runstate"
	"github.com/clinkctl/clinkctl/stage"
)

const fromSinkFlag = "from-sink"

func addFromSink(cmd *cobra.Command, help string) {
	cmd.Flags().String(fromSinkFlag, "", help)
}

// fromSink resolves --from-sink, a destination or a job file, and locates the state. It returns
// no places if the flag is absent.
func fromSink(a *app, cmd *cobra.Command) (places []stage.Place, w session, err error) {
	at, err := cmd.Flags().GetString(fromSinkFlag)
	if err != nil || at == "" {
		return nil, w, err
	}

	s, err := a.readSettings("", cmd.Flags(), recoveryOptions())
	if err != nil {
		return nil, w, err
	}
	w, err = a.newSession(s)
	if err != nil {
		return nil, w, err
	}
	w.grace = defaultGrace

	if config.IsJobFile(at) {
		places, w.state, err = placesOfJobFile(a, cmd, at)
		return places, w, err
	}

	place, err := placeOfDestination(a, at)
	if err != nil {
		return nil, w, err
	}
	w.state, err = a.states().fromFlags(s)
	return []stage.Place{place}, w, err
}

// placesOfJobFile returns the places at which a job stages files or keeps manifests, and its state.
func placesOfJobFile(a *app, cmd *cobra.Command, file string) ([]stage.Place, stateLocation, error) {
	s, err := a.readSettings(file, cmd.Flags(), []config.Option{config.StateOption(), config.LeaseOption(), config.GraceOption()})
	if err != nil {
		return nil, stateLocation{}, err
	}
	env := a.jobEnv()
	env.Loose = true
	j, err := s.Decode(env)
	if err != nil {
		return nil, stateLocation{}, err
	}

	var places []stage.Place
	for _, sink := range j.Plan.Sinks {
		// If a file's name has variables, the files of all keys share the records of their directory.
		if at := sink.Place(); sink.File && len(plan.VariablesOf(at.File)) > 0 {
			sink.To = at.To
			sink.File = false
		}

		names := slices.DeleteFunc(plan.VariablesOf(sink.To), func(name string) bool { return sink.Tables != "" && plan.IsTableVariable(name) })
		if len(names) > 0 {
			return nil, stateLocation{}, config.UsageErrorf("--from-sink %s: the destination %s depends on {%s}; pass the expanded path or URL instead", file, sink.To, names[0])
		}

		places = append(places, sink.Place())
		if sink.ManifestTo != nil { // manifests show which runs committed
			places = append(places, sink.ManifestTo.Place())
		}
	}

	state, err := a.states().forJob(j, s.NeedsStateFlag())
	return places, state, err
}

// placeOfDestination resolves a path or URL that was given to --from-sink.
func placeOfDestination(a *app, at string) (stage.Place, error) {
	at, implied, _ := location.Azure(aboveTables(location.Local(at)))
	if err := location.Check(at); err != nil {
		return stage.Place{}, config.UsageErrorf("--from-sink %w", err)
	}
	backend, err := a.wiring.Backend(at)
	if err != nil {
		return stage.Place{}, config.UsageErrorf("--from-sink: %w", err)
	}

	place := stage.Place{To: at}
	if backend.Scheme == "" {
		place.To, err = filepath.Abs(at)
		if err != nil {
			return stage.Place{}, err
		}
	}
	if backend.Expand != nil {
		place, err = backend.Expand(at, implied, 0)
		if err != nil {
			return stage.Place{}, config.UsageErrorf("--from-sink: %w", err)
		}
	}
	return place, nil
}

// listOrphans lists the staged files of runs that are missing from the state.
func listOrphans(a *app, cmd *cobra.Command, places []stage.Place, w session) error {
	found, err := a.engine(w.state).Operator().FromSink(context.Background(), places)
	if err != nil {
		return err
	}
	return printOrphans(a, cmd, found)
}

// abandonOrphan deletes the staged files of a run that is missing from the state.
func abandonOrphan(a *app, cmd *cobra.Command, places []stage.Place, w session, run, why string) error {
	from, err := cmd.Flags().GetString(fromSinkFlag)
	if err != nil {
		return err
	}
	lost := repair.LostRun{Run: runstate.Token(run), Places: places, From: from, Because: why}
	found, err := a.engine(w.state).Operator().AbandonFromSink(context.Background(), lost)
	if err != nil {
		return err
	}

	if wantsJSON(cmd) {
		return printOrphansJSON(a, found)
	}

	var text strings.Builder
	for _, r := range found {
		fmt.Fprintf(&text, "run %s was aborted in %s: %s removed, %s\n", r.Run, r.To,
			ui.Plural(int64(r.Artifacts), "staged file", "staged files"), ui.Plural(r.Bytes, "byte", "bytes"))
		for _, name := range r.Visible {
			fmt.Fprintf(&text, "  still published: %s/%s\n", strings.TrimSuffix(r.To, "/"), name)
		}
		if len(r.Visible) > 0 {
			fmt.Fprintf(&text, "  The next run will export these rows again. Delete these files first to avoid duplicates.\n")
		}
	}
	return ui.WriteAll(a.streams.Out, text.String())
}

func printOrphansJSON(a *app, found []repair.FoundRun) error {
	return a.printJSON(struct {
		Found []repair.FoundRun `json:"found"`
	}{found})
}

func printOrphans(a *app, cmd *cobra.Command, found []repair.FoundRun) error {
	if wantsJSON(cmd) {
		return printOrphansJSON(a, found)
	}
	if len(found) == 0 {
		_, err := fmt.Fprintln(a.streams.Out, "No orphaned staged files found.")
		return err
	}

	t := tabwriter.NewWriter(a.streams.Out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "RUN\tTO\tFILES\tPARTS\tBYTES\tSINCE") // Flush reports errors
	for _, r := range found {
		_, _ = fmt.Fprintf(t, "%s\t%s\t%d\t%d\t%d\t%s\n", r.Run, r.To, r.Artifacts, r.Parts, r.Bytes, r.Since.Format(time.RFC3339))
	}
	return t.Flush()
}
