package survey

import (
	"errors"

	"github.com/firnlog/firn/admin/health"
	"github.com/firnlog/firn/broker/share"
	"github.com/firnlog/firn/internal/kafka"
)

func (w *Watch) delivery() health.Delivery {
	list := func(problems []share.Problem) []health.Trouble {
		all := troubles{}
		for _, problem := range problems {
			trouble := health.Trouble{Name: problem.Group, For: problem.For}
			// For most errors, report only the code: the message may name a topic that the caller may not see. The full error is
			// in the broker's log.
			if errors.Is(problem.Err, share.ErrUnusableTopic) {
				trouble.Reason = problem.Err.Error() + "."
			} else if code := kafka.CodeOf(problem.Err); code != kafka.UnknownServerError {
				trouble.Reason = code.Name() + "."
			}
			all.add(trouble)
		}
		return all.list()
	}
	unstored, unwritten, dropped := w.Shares.Problems()
	return health.Delivery{Unstored: list(unstored), LettersUnwritten: list(unwritten), LettersDropped: list(dropped)}
}
