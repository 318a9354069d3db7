// Gives main.go access to the private types of the Sublist. See build.sh.
package server

type BenchSubscription = subscription

func NewBenchSubscription(subject, queue string) *subscription {
	created := &subscription{subject: []byte(subject)}
	if queue != "" {
		created.queue = []byte(queue)
	}
	return created
}

func (result *SublistResult) CountSubscribers() int {
	count := len(result.psubs)
	for _, group := range result.qsubs {
		count += len(group)
	}
	return count
}
