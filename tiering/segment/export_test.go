package segment

import "context"

// InterceptFrames passes each frame that the codec compresses through change.
func (c *Codec) InterceptFrames(change func(plain, frame []byte) []byte) {
	c.compress = func(ctx context.Context, dst, plain []byte) ([]byte, error) {
		frame, err := c.encode(ctx, dst, plain)
		return change(plain, frame), err
	}
}
