// Package compat has what the three schema formats share: references, the removal of comments, the budget that bounds
// a compatibility check, and the report of its findings. It has no compatibility rules.
package compat
