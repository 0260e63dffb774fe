package audit

import (
	"strconv"
	"testing"
	"time"
)

func TestReadsHaveOneLineForAPrincipalTopicAndMinute(t *testing.T) {
	expectCounts(t, written(t, func(l *Log) {
		l.Read(client("alice"), "unsecured", "Fetch")
		l.WithReads(true)
		for range 2 {
			for range 10 {
				l.Read(client("alice"), "a", "Fetch")
				l.Read(Who{Principal: "User:alice"}, "a", "ShareFetch")
				l.Read(client("alice"), "b", "Fetch")
				l.Read(client("bob"), "a", "Fetch")
			}
			time.Sleep(interval + time.Second)
		}
	}), map[string]int{
		"msg=read ": 6, "audit.principal=User:bob audit.host=192.0.2.1 audit.topic=a audit.api=Fetch\n": 2, "unsecured": 0,
	})
}

func TestOneReaderCannotCrowdOutTheOthers(t *testing.T) {
	expectCounts(t, written(t, func(l *Log) {
		l.WithReads(true)
		for i := range maxReads + 1 {
			l.Read(client("noisy"), strconv.Itoa(i), "Fetch")
		}
		l.Read(client("alice"), "a", "Fetch")
	}), map[string]int{"User:noisy": maxReads, "User:alice": 1, "audit.event=read audit.left_out=1\n": 1})
}
