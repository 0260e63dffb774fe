package settings

import (
	"fmt"
	"math"
	"strconv"
	"strings"
)

// Prices holds the object store prices from firn.console.prices, which the console uses to estimate costs.
type Prices struct {
	Currency string
	GBMonth  float64 // per GiB stored for a month
	Writes   float64 // per 1000 write or list requests
	Reads    float64 // per 1000 read requests
}

// ParsePrices parses the value of firn.console.prices. It returns nil if text is empty. Omitted prices are 0, and the
// currency defaults to USD.
func ParsePrices(text string) (*Prices, error) {
	if strings.TrimSpace(text) == "" {
		return nil, nil
	}
	prices := &Prices{Currency: "USD"}
	numbers := map[string]*float64{"gb_month": &prices.GBMonth, "writes": &prices.Writes, "reads": &prices.Reads}
	for _, part := range ParseList(text) {
		name, value, _ := strings.Cut(part, "=")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		if name == "currency" && value != "" {
			prices.Currency = value
			continue
		}
		price, err := strconv.ParseFloat(value, 64)
		if numbers[name] == nil || err != nil || math.IsNaN(price) || price < 0 || price > math.MaxInt32 {
			return nil, fmt.Errorf("invalid price %q: write gb_month=0.023,writes=0.005,reads=0.0004,currency=USD", part)
		}
		*numbers[name] = price
	}
	return prices, nil
}

func checkPrices(text string) error {
	_, err := ParsePrices(text)
	return err
}
