package caller

// NobodySuffix turns a caller's name into that of a caller without assignments. The libraries charge that one
// 0 tokens, to learn a policy's own limits from the reply.
const NobodySuffix = ":cellserver-nobody"
