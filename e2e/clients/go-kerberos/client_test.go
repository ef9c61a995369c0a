// Uses the Go client with the ticket in KRB5CCNAME, at the servers in NAMENODES.
package client

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/colinmarc/hdfs/v2"
	kerberos "github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/credentials"
)

// The client cannot read a response that is split into several wrapped pieces.
func TestListsMoreThanTheAgreedBuffer(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	conf, err := config.Load(os.Getenv("KRB5_CONFIG"))
	check(err)
	cache, err := credentials.LoadCCache(os.Getenv("KRB5CCNAME"))
	check(err)
	login, err := kerberos.NewFromCCache(cache, conf)
	check(err)
	client, err := hdfs.NewClient(hdfs.ClientOptions{
		Addresses:                    strings.Split(os.Getenv("NAMENODES"), ","),
		KerberosClient:               login,
		KerberosServicePrincipleName: "nn/_HOST",
	})
	check(err)

	const count = 300
	for number := 0; number < count; number++ {
		check(client.MkdirAll(fmt.Sprintf("/go/%0240d", number), 0o755))
	}
	entries, err := client.ReadDir("/go")
	check(err)
	if len(entries) != count {
		t.Fatalf("the listing has %d entries instead of %d", len(entries), count)
	}
}
