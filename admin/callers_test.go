package admin

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/firnlog/firn/admin/call"
	"github.com/firnlog/firn/broker/auth/login"
)

// expiring accepts every token, for a minute.
type expiring struct{ everyone }

func (expiring) TokenTicket(_ context.Context, _, token string) (login.Ticket, error) {
	expires := time.Now().Add(time.Minute)
	return login.Ticket{Principal: "User:" + token, Holds: func() bool { return time.Now().Before(expires) }}, nil
}

func TestALongCallEndsWhenItsTokenExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := serverWith(Access{Logins: expiring{}, Closed: true})
		request := httptest.NewRequest(http.MethodPost, "/long", nil)
		request.Header.Set("Authorization", "Bearer alice")
		began := time.Now()
		s.admit(call.Route{Permission: call.AlterCluster, Handler: func(_ http.ResponseWriter, r *http.Request, c *call.Caller) error {
			select {
			case <-r.Context().Done():
			case <-time.After(time.Hour):
			}
			if took, err := time.Since(began), c.Valid(); took != time.Minute || err == nil {
				t.Errorf("the call has ended after %v: %v", took, err)
			}
			return nil
		}})(httptest.NewRecorder(), request)
		if time.Since(began) == 0 {
			t.Error("the call was not admitted")
		}
	})
}
