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
			// Other texts may name a topic that the caller is not allowed to see. The broker's log has them.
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
