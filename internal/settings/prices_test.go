package settings

import "testing"

func TestPricesAreRead(t *testing.T) {
	got, err := ParsePrices("gb_month=0.023, reads = 4e-4")
	if err != nil || *got != (Prices{Currency: "USD", GBMonth: 0.023, Reads: 0.0004}) {
		t.Errorf("%+v, %v", got, err)
	}
	for _, wrong := range []string{"0.023", "storage=1", "writes=-1", "reads=NaN", "reads=Inf", "gb_month=0,023", "currency="} {
		if _, err := ParsePrices(wrong); err == nil {
			t.Errorf("%q is taken", wrong)
		}
	}
}
