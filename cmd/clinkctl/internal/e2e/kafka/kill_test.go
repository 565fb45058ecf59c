//go:build integration

package kafka

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/clinkctl/clinkctl/internal/testenv/tcpproxy"
)

var (
	kills       = flag.Int("kills", 5, "clinkctl processes to kill")
	brokerKills = flag.Int("broker-kills", 0, "times to kill the broker")
	seed        = flag.Uint64("seed", 1, "seed of the kill points")
)

// TestKills kills each export up to twice at a random request, which the broker then receives or
// not. The state may be deleted after a kill, and two processes may race to finish.
func TestKills(t *testing.T) {
	random := rand.New(rand.NewPCG(*seed, 0))
	var exports, killed, deleted, raced, crashed int
	for ; killed < *kills && !t.Failed(); exports++ {
		if exports > 10**kills {
			t.Fatal("the exports finish before they can be killed")
		}
		t.Run(fmt.Sprint(exports), func(t *testing.T) {
			f := newProxied(t)
			switch exports % 3 {
			case 1:
				f.oneTransaction()
			case 2:
				f.flags = append(f.flags, "--commit", "checkpoint")
			}
			defer f.CollectGarbage("kafka://" + server(t, "") + "/" + f.topic)()
			for range min(2, *kills-killed) {
				match := nth(1+random.IntN(16), kmsg.InitProducerID, kmsg.Produce, kmsg.EndTxn)
				if random.IntN(4) == 0 {
					match = nth(1 + random.IntN(120))
				}
				if !f.killAt(match, []tcpproxy.Action{tcpproxy.DropRequest, tcpproxy.DropReply}[random.IntN(2)]) {
					break
				}
				killed++
				if random.IntN(3) == 0 {
					check(t, os.RemoveAll(f.Path("state")))
					deleted++
				}
			}
			if exports%2 == 0 {
				f.run(0)
			} else {
				rival := f.Start("clinkctl", f.command("--state", f.Path("other"))...)
				f.Wait(f.Start("clinkctl", f.command()...)).Exits(0, "")
				f.Wait(rival).Exits(0, "")
				raced++
			}
			f.assertExactlyOnce()
			f.Verify(f.url(), "--source")
		})
	}
	for ; crashed < *brokerKills && !t.Failed(); crashed++ {
		t.Run(fmt.Sprint("broker", crashed), func(t *testing.T) {
			killBroker(newProxied(t), nth(1+random.IntN(5), []kmsg.Key{kmsg.EndTxn, kmsg.Produce}[crashed%2]))
		})
	}
	t.Logf("seed %d: %d exports, %d client kills, %d with the state deleted, %d races, %d broker kills", *seed, exports+crashed, killed, deleted, raced, crashed)
}

// killBroker kills the broker just after it receives the matching request.
func killBroker(f proxied, match func([]byte) bool) {
	p, release := f.pauseAt(match)
	release(tcpproxy.DropReply)
	if out, err := exec.Command("../../../../../scripts/services/kafka", "crash", server(f.T, "_DIR")).CombinedOutput(); err != nil {
		f.T.Fatalf("restart the broker: %v\n%s", err, out)
	}
	if r := f.Wait(p); r.Code != 0 {
		f.T.Logf("the outage ended the first process: %s", r.Err)
		r.Exits(3, f.ResumeCommand())
		f.run(0)
	}
	f.assertExactlyOnce()
}
