// Package pack decides how a new segment object is stored: whether its chunks are compressed, and for how long it is
// expected to be kept, which selects its storage class. Uploads and rewrites use it. It never fails an upload: an
// object that cannot be packed is stored plain.
package pack
