// Package defect runs the test of an open defect as an expected failure. Only tests import it. Such a test states the
// correct behaviour, and passes only while it fails in the stated way, so that neither a fix nor a second fault goes
// unnoticed.
package defect
