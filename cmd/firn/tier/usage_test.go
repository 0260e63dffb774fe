package tier

import (
	"regexp"
	"strings"
	"testing"

	"github.com/firnlog/firn/admin/view"
)

func TestUsageTotalIsTheBillAndNamesWhatItOmits(t *testing.T) {
	usage := clusterUsage{
		Total: view.HistoryUse{Cost: 1.5}, Prices: &view.Prices{Currency: "USD"}, Requests: view.StoreRequests{Cost: 2, Early: true},
	}
	usage.Bill = &view.Bill{Storage: 1, Requests: 2, MinimumTime: 4, Total: 7}
	const want = `(?s)\(total\).* 7.00 USD\n.*without .* tables.*storage: 1.00 USD.*requests: 2.00 USD.*times: 4.00 USD.*so far`
	var text strings.Builder
	if err := usage.WriteText(&text); err != nil || !regexp.MustCompile(want).MatchString(text.String()) {
		t.Errorf("%v, printed:\n%s", err, &text)
	}
}
