// The registry client of franz-go, behind the protocol of `foreign-client.ts`.
package main

import (
	"context"
	"encoding/json"
	"os"

	"github.com/twmb/franz-go/pkg/sr"
)

type call struct {
	Do      string
	Subject string
	Schema  sr.Schema
	Bytes   []byte
}

func main() {
	client, err := sr.NewClient(sr.URLs(os.Args[1]))
	if err != nil {
		panic(err)
	}
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var c call
		if in.Decode(&c) != nil {
			return
		}
		result, err := answer(context.Background(), client, c)
		if err != nil {
			out.Encode(map[string]any{"failure": err.Error()})
		} else {
			out.Encode(map[string]any{"result": result})
		}
	}
}

func answer(ctx context.Context, client *sr.Client, c call) (any, error) {
	switch c.Do {
	case "register":
		return client.CreateSchema(ctx, c.Subject, c.Schema)
	case "lookUp":
		return client.LookupSchema(ctx, c.Subject, c.Schema)
	case "check":
		return client.CheckCompatibility(sr.WithParams(ctx, sr.Verbose), c.Subject, -1, c.Schema)
	case "schemaOf":
		id, _, err := new(sr.ConfluentHeader).DecodeID(c.Bytes)
		if err != nil {
			return nil, err
		}
		return client.SchemaByID(ctx, id)
	case "all":
		return client.AllSchemas(ctx)
	case "referrers":
		return client.SchemaReferences(ctx, c.Subject, 1)
	case "full":
		if set := client.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatFull}, c.Subject)[0]; set.Err != nil {
			return nil, set.Err
		}
		found := client.Compatibility(ctx, c.Subject)[0]
		return found.Level, found.Err
	default:
		return client.DeleteSubject(ctx, c.Subject, sr.SoftDelete)
	}
}
