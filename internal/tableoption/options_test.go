package tableoption

import (
	"fmt"
	"strings"
	"testing"
)

func TestPartitioningsHaveOneForm(t *testing.T) {
	for text, want := range map[string]string{
		"none": "none", "day": "day", " day , a.b": "day,a.b", "identity(day)": "identity(day)", "identity(a)": "a",
		"Days(at),bucket( 16, id ),truncate(2,é)": "day(at),bucket(16,id),truncate(2,é)",
	} {
		if got, err := ParsePartitioning(text); err != nil || got.String() != want {
			t.Errorf("%q: %s, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "a,", "a,a", "week(a)", "day(", "day(a", "day()", "a)", "bucket(a)", "bucket(0,a)", "bucket(a,2)", "day(a,b)"} {
		if got, err := ParsePartitioning(text); err == nil {
			t.Errorf("%q: %s", text, got)
		}
	}
}

func TestPropertiesCannotRedirectOrDamageATable(t *testing.T) {
	got, err := ParseProperties(`history.expire.max-snapshot-age-ms=5, "comment=a, b=c",gc.enabled=`)
	if want := "map[comment:a, b=c gc.enabled: history.expire.max-snapshot-age-ms:5]"; err != nil || fmt.Sprint(got) != want {
		t.Errorf("%v, %v", got, err)
	}
	for _, list := range strings.Fields(`a =1 .=1 a=1,a=2 "a=1 firn.topic=x firn.next= format-version=3 write.data.path=x py-io-impl=x
		s3.endpoint=x gc.enabled=no history.expire.max-snapshot-age-ms=7d`) {
		if _, err := ParseProperties(list); err == nil {
			t.Errorf("%s is accepted", list)
		}
	}
}

func TestTheCommaOfADecimalDoesNotEndItsItem(t *testing.T) {
	got, err := ParseTypes(`a=decimal(12,2),f(x)=date, b = Decimal(38, 38),"c=decimal(1,0)",d=decimal(5," 1)"`)
	want := "map[a:decimal(12,2) b:decimal(38,38) c:decimal(1,0) d:decimal(5,1) f(x):date]"
	if err != nil || fmt.Sprint(got) != want {
		t.Errorf("%v, %v", got, err)
	}
	for _, list := range strings.Fields(`a=decimal a=decimal(12) a=decimal(12 a=decimal(39,2) a=decimal(2,3) a=decimal(0,0)
		a=decimal(5,-1) a=decimal(5,1)x a=decimal(5,b=long`) {
		if _, err := ParseTypes(list); err == nil || !strings.Contains(err.Error(), "such as decimal(12,2)") {
			t.Errorf("%s: %v", list, err)
		}
	}
}
