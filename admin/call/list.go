package call

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/firnlog/firn/admin/view"
)

const (
	// pageSize is the default number of rows in a page.
	pageSize = 50
	// maxPageSize keeps a response within about a megabyte.
	maxPageSize = 1000
)

// Order compares two rows by one column.
type Order[T any] struct {
	compare    func(a, b T) int
	descending bool // the default direction, which ?order= overrides
}

// ByText orders rows by a string, ascending by default.
func ByText[T any](text func(T) string) Order[T] {
	return Order[T]{compare: func(a, b T) int { return strings.Compare(text(a), text(b)) }}
}

// ByNumber orders rows by a number, descending by default.
func ByNumber[T any, N int | int64 | float64](number func(T) N) Order[T] {
	return Order[T]{compare: func(a, b T) int { return cmp.Compare(number(a), number(b)) }, descending: true}
}

// Orders are the columns by which a list can be sorted.
type Orders[T any] map[string]Order[T]

// Search returns a filter for the names that match the request's ?search=.
func Search(r *http.Request) func(name string) bool {
	wanted := strings.ToLower(strings.TrimSpace(r.URL.Query().Get("search")))
	return func(name string) bool { return wanted == "" || strings.Contains(strings.ToLower(name), wanted) }
}

// List sorts rows stably as the request's ?sort= and ?order= specify, and returns the requested page. The argument
// usual is the default sort column.
func List[T any](r *http.Request, rows []T, orders Orders[T], usual string) ([]T, view.Page, error) {
	query := r.URL.Query()
	order, known := orders[cmp.Or(query.Get("sort"), usual)]
	if !known {
		return nil, view.Page{}, Reject(http.StatusBadRequest, "unknown sort=%q: use one of %s", query.Get("sort"),
			strings.Join(slices.Sorted(maps.Keys(orders)), ", "))
	}
	switch direction := query.Get("order"); direction {
	case "asc", "desc":
		order.descending = direction == "desc"
	case "":
	default:
		return nil, view.Page{}, Reject(http.StatusBadRequest, "unknown order=%q: use asc or desc", direction)
	}
	places := make([]int, len(rows)) // sort indexes, because rows may be large
	for i := range places {
		places[i] = i
	}
	slices.SortFunc(places, func(a, b int) int {
		if order.descending {
			return cmp.Or(order.compare(rows[b], rows[a]), a-b)
		}
		return cmp.Or(order.compare(rows[a], rows[b]), a-b)
	})
	places, page, err := Cut(r, "page", places)
	shown := make([]T, len(places))
	for i, place := range places {
		shown[i] = rows[place]
	}
	return shown, page, err
}

// Cut paginates rows. It takes the page number from the named query parameter, and the page size from ?size=. On
// success, the returned slice is not nil.
func Cut[T any](r *http.Request, parameter string, rows []T) ([]T, view.Page, error) {
	number, err := count(r, parameter, 1)
	if err != nil {
		return nil, view.Page{}, err
	}
	size, err := count(r, "size", pageSize)
	if err != nil {
		return nil, view.Page{}, err
	}
	if size > maxPageSize {
		return nil, view.Page{}, Reject(http.StatusBadRequest, "a page has at most %d rows, not %d", maxPageSize, size)
	}
	number = max(min(number, (len(rows)+size-1)/size), 1)
	shown := append([]T{}, rows[(number-1)*size:min(number*size, len(rows))]...)
	return shown, view.Page{Number: number, Size: size, Total: len(rows)}, nil
}

func count(r *http.Request, parameter string, usual int) (int, error) {
	text := r.URL.Query().Get(parameter)
	if text == "" {
		return usual, nil
	}
	number, err := strconv.Atoi(text)
	if err != nil || number < 1 {
		return 0, Reject(http.StatusBadRequest, "%s=%q is not a positive integer", parameter, text)
	}
	return number, nil
}
