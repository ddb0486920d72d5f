// franz-go, behind the protocol of `foreign-client.ts`.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

type call struct {
	Do, Topic, Group, Name, Value, Codec, Acks string
	Partitions                                 int32
	Values                                     []string
	Idempotent                                 bool
	Count                                      int
	Offset                                     int64
	Time                                       *int64
	Config                                     map[string]any
}

var ctx = context.Background()

func main() {
	lines := bufio.NewScanner(os.Stdin)
	lines.Buffer(nil, 1<<24)
	for lines.Scan() {
		var one call
		result, err := any(nil), json.Unmarshal(lines.Bytes(), &one)
		if err == nil {
			result, err = answer(one)
		}
		if err == nil {
			say("result", result)
		} else {
			say("failure", err.Error())
		}
	}
}

func say(kind string, what any) {
	line, _ := json.Marshal(map[string]any{kind: what})
	fmt.Println(string(line))
}

func answer(one call) (any, error) {
	switch one.Do {
	case "write":
		return nil, write(one)
	case "read":
		return read(one)
	case "join":
		return nil, join(one)
	case "work":
		return work(one)
	}
	client, err := connect()
	if err != nil {
		return nil, err
	}
	defer client.Close()
	return administer(kadm.NewClient(client), one)
}

func connect(options ...kgo.Opt) (*kgo.Client, error) {
	options, err := withLogin(options)
	if err != nil {
		return nil, err
	}
	return kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(os.Args[1], ",")...))...)
}

func administer(admin *kadm.Client, one call) (any, error) {
	switch one.Do {
	case "create":
		_, err := admin.CreateTopic(ctx, one.Partitions, 3, nil, one.Topic)
		return nil, err
	case "topics":
		topics, err := admin.ListTopics(ctx)
		return topics.Names(), err
	case "configure":
		change := kadm.AlterConfig{Op: kadm.SetConfig, Name: one.Name, Value: &one.Value}
		if _, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{change}, one.Topic); err != nil {
			return nil, err
		}
		found, err := admin.DescribeTopicConfigs(ctx, one.Topic)
		if err != nil {
			return nil, err
		}
		for _, config := range found[0].Configs {
			if config.Key == one.Name {
				return config.Value, nil
			}
		}
		return nil, fmt.Errorf("there is no config %s", one.Name)
	case "delete":
		_, err := admin.DeleteTopic(ctx, one.Topic)
		return nil, err
	}
	return nil, fmt.Errorf("cannot %s", one.Do)
}

func write(one call) error {
	codecs := map[string]kgo.CompressionCodec{
		"none":   kgo.NoCompression(),
		"gzip":   kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(),
		"lz4":    kgo.Lz4Compression(),
		"zstd":   kgo.ZstdCompression(),
	}
	acks := map[string]kgo.Acks{"0": kgo.NoAck(), "1": kgo.LeaderAck(), "all": kgo.AllISRAcks()}
	options := []kgo.Opt{
		kgo.ProducerBatchCompression(codecs[one.Codec]),
		kgo.RequiredAcks(acks[one.Acks]),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
	}
	if !one.Idempotent {
		options = append(options, kgo.DisableIdempotentWrite())
	}
	client, err := connect(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	var records []*kgo.Record
	for _, value := range one.Values {
		records = append(records, &kgo.Record{Topic: one.Topic, Value: []byte(value)})
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}

func read(one call) ([]string, error) {
	start := kgo.NewOffset().At(one.Offset)
	if one.Time != nil {
		start = kgo.NewOffset().AfterMilli(*one.Time)
	}
	client, err := connect(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{one.Topic: {0: start}}))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	var values []string
	for len(values) < one.Count {
		fetches := client.PollFetches(ctx)
		if errs := fetches.Errors(); len(errs) > 0 {
			return nil, errs[0].Err
		}
		fetches.EachRecord(func(record *kgo.Record) { values = append(values, string(record.Value)) })
	}
	return values, nil
}

// Is a member of a group until SIGTERM: it commits each record after it has read it.
func join(one call) error {
	untilEnd, stop := signal.NotifyContext(ctx, syscall.SIGTERM)
	defer stop()
	owned := map[int32]bool{}
	change := func(isOwned bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
			for _, partition := range partitions[one.Topic] {
				owned[partition] = isOwned
			}
			all := []int32{}
			for partition, isOwned := range owned {
				if isOwned {
					all = append(all, partition)
				}
			}
			say("owned", all)
		}
	}
	client, err := connect(
		kgo.ConsumerGroup(one.Config["group.id"].(string)),
		kgo.SessionTimeout(time.Duration(one.Config["session.timeout.ms"].(float64))*time.Millisecond),
		kgo.HeartbeatInterval(time.Duration(one.Config["heartbeat.interval.ms"].(float64))*time.Millisecond),
		kgo.ConsumeTopics(one.Topic),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.DisableAutoCommit(),
		// Otherwise a partition may go to another member while its records are still read and committed here.
		kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(change(true)),
		kgo.OnPartitionsRevoked(change(false)),
		kgo.OnPartitionsLost(change(false)),
	)
	if err != nil {
		return err
	}
	defer client.Close()
	for untilEnd.Err() == nil {
		client.PollFetches(untilEnd).EachRecord(func(record *kgo.Record) {
			say("read", string(record.Value))
			if err := client.CommitRecords(ctx, record); err == nil {
				say("committed", string(record.Value))
			} else {
				say("refused", err.Error())
			}
		})
		client.AllowRebalance()
	}
	return nil
}
