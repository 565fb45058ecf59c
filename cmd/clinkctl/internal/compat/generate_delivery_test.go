//go:build linux && generate_fixtures && !slim

package compat

// deliveryRecorders builds the fixtures of delivery_test.go.
func deliveryRecorders() map[string]recorder {
	all := map[string]recorder{
		"parts-committed": recordParts(false),
		"parts-decided":   recordParts(true),
		"metadata-half-published": func(w *workspace) bool {
			w.write("orders.yaml", separateJob)
			w.write("in.csv", ids(1, 8))
			return w.runUntil(keyedArgs, halfPublished)
		},
	}
	if *recording == fourth { // later releases refuse the job
		all["plain-gpg-decided"] = recordPlainGPG
	}
	return all
}

func recordPlainGPG(w *workspace) bool {
	w.write("orders.yaml", plainGPGJob)
	w.write("in.csv", ids(1, 2))
	return w.killWhen(keyedArgs, func() bool { return len(w.glob("out/.clinkctl/key-*")) == 1 && len(w.glob("out/P_*")) == 0 })
}

func recordParts(interrupted bool) recorder {
	return func(w *workspace) bool {
		w.write("orders.yaml", partsJob)
		w.write("in.csv", ids(1, 2))
		w.ok("run orders.yaml --key old")
		w.remove("out/P_*")
		w.write("in.csv", ids(3, 4))
		if interrupted {
			return w.killWhen(keyedArgs, func() bool { return len(w.glob("out/.clinkctl/key-*")) == 2 && len(w.glob("out/P_*")) == 0 })
		}
		w.ok(keyedArgs)
		return true
	}
}

// recordEncrypted builds the fixture of encrypted_test.go.
func recordEncrypted(w *workspace) bool {
	w.writeKey()
	w.write("orders.yaml", encryptedJob)
	w.write("in.csv", ids(1, 8))
	return w.runUntil(keyedArgs, halfPublished)
}
