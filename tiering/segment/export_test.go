package segment

import "context"

// InterceptFrames passes each frame that the codec compresses through change.
func (c *Codec) InterceptFrames(change func(plain, frame []byte) []byte) {
	c.compress = func(ctx context.Context, dst, plain []byte) ([]byte, error) {
		frame, err := c.encode(ctx, dst, plain)
		return change(plain, frame), err
	}
}

// InterceptColumns passes each chunk that the codec stores in columns through change.
func (c *Codec) InterceptColumns(change func(plain []byte) []byte) {
	c.split = func(ctx context.Context, dst, plain []byte, how form) ([]byte, error) {
		return c.encodeColumns(ctx, dst, change(plain), how)
	}
}
