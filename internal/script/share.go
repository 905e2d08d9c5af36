package script

// This file fits the cache into a server's maxmemory. The cache can do without two things: the texts of scripts that are not pinned,
// which clients send again, and compiled code. Each may take the share that the server sets, and most of that is spare: it goes
// as soon as keys need the room. The rest holds the scripts that are in use, so that a full server need not compile them for each call.

// inUseShare is the part of the share that is not spare: one byte in so many.
const inUseShare = 8

// SetShare bounds the texts that are not pinned, and the compiled code, to that many bytes each. With 0, only the Options bound them.
func (c *cache) SetShare(bytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.shareBytes = bytes
	c.trim()
	c.dropCodeBeyond(c.maxCodeBytes(), 1)
}

// Weigh divides CacheBytes into what GiveWay would leave, and what it would free at least.
func (c *cache) Weigh() (neededBytes, spareBytes int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if inUse := c.shareBytes / inUseShare; inUse > 0 {
		spareBytes = max(0, c.unpinnedBytes()-inUse) + max(0, c.codeBytes-inUse)
	}
	return c.bytesWithoutCode() + c.codeBytes - spareBytes, spareBytes
}

// GiveWay drops what is spare, the least recently used first.
func (c *cache) GiveWay() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if inUse := c.shareBytes / inUseShare; inUse > 0 {
		c.forgetBeyond(inUse, 0)
		c.dropCodeBeyond(inUse, 0)
	}
}

// withinShare lowers a bound to the share, if there is one. The caller has the lock, as for all that follows.
func (c *cache) withinShare(bytes int) int {
	if c.shareBytes == 0 {
		return bytes
	}
	return min(bytes, c.shareBytes)
}

func (c *cache) maxCodeBytes() int { return c.withinShare(maxCodeBytes) }

func (c *cache) unpinnedBytes() int { return c.bytesWithoutCode() - c.pinnedBytes }

// trim forgets the least recently requested scripts until the rest fit. The last one stays, however long it is.
func (c *cache) trim() { c.forgetBeyond(c.withinShare(c.maxCacheBytes-c.pinnedBytes), 1) }

// forgetBeyond forgets scripts that are not pinned, until those take at most that many bytes, or only some are left.
func (c *cache) forgetBeyond(bytes, left int) {
	for c.unpinnedBytes() > bytes && c.requests.Len() > left {
		c.forget(c.requests.Back().Value.(*Program))
	}
}

// dropCodeBeyond is forgetBeyond for compiled code.
func (c *cache) dropCodeBeyond(bytes, left int) {
	for c.codeBytes > bytes && c.used.Len() > left {
		c.dropCode(c.used.Back().Value.(*Program))
	}
}
