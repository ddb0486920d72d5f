package main

import "github.com/twmb/franz-go/pkg/kgo"

// Takes records of a share group, one at a time, until it has accepted Count. It releases each at its first delivery.
func work(one call) ([]string, error) {
	failures := make(chan error, 1)
	client, err := connect(
		kgo.ShareGroup(one.Group),
		kgo.ConsumeTopics(one.Topic),
		kgo.ShareMaxRecords(1),
		kgo.ShareMaxRecordsStrict(),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if !results.Ok() && len(failures) == 0 {
				failures <- results.Error()
			}
		}),
	)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	var accepted []string
	for len(accepted) < one.Count {
		fetches := client.PollFetches(ctx)
		if errs := fetches.Errors(); len(errs) > 0 {
			return nil, errs[0].Err
		}
		fetches.EachRecord(func(record *kgo.Record) {
			if record.DeliveryCount() == 1 {
				record.Ack(kgo.AckRelease)
			} else {
				record.Ack(kgo.AckAccept)
				accepted = append(accepted, string(record.Value))
			}
		})
		if err := client.FlushAcks(ctx); err != nil {
			return nil, err
		}
		if len(failures) > 0 {
			return nil, <-failures
		}
	}
	return accepted, nil
}
