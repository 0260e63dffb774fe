package archive

import (
	"cmp"
	"strings"
)

// CompareNatural compares two paths element by element, and runs of digits of any length as numbers, so that part-2
// precedes part-10. Elements that differ only in leading zeros are in byte order. It returns 0 only for equal paths.
func CompareNatural(a, b string) int {
	for {
		elementA, restA, moreA := strings.Cut(a, "/")
		elementB, restB, moreB := strings.Cut(b, "/")
		if elementA != elementB {
			return cmp.Or(compareElements(elementA, elementB), strings.Compare(elementA, elementB))
		}
		if !moreA || !moreB {
			return cmp.Compare(len(a), len(b))
		}
		a, b = restA, restB
	}
}

func compareElements(a, b string) int {
	for a != "" && b != "" {
		digitsA, digitsB := leadingDigits(a), leadingDigits(b)
		if digitsA == 0 || digitsB == 0 {
			if a[0] != b[0] {
				return cmp.Compare(a[0], b[0])
			}
			a, b = a[1:], b[1:]
			continue
		}
		numberA, numberB := strings.TrimLeft(a[:digitsA], "0"), strings.TrimLeft(b[:digitsB], "0")
		if numberA != numberB {
			return cmp.Or(cmp.Compare(len(numberA), len(numberB)), strings.Compare(numberA, numberB))
		}
		a, b = a[digitsA:], b[digitsB:]
	}
	return cmp.Compare(len(a), len(b))
}

func leadingDigits(text string) (n int) {
	for n < len(text) && '0' <= text[n] && text[n] <= '9' {
		n++
	}
	return n
}
