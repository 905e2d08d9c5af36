package persistence

// auxPolicies is the name of the field with RDBHeader.Policies. Redis and earlier releases ignore it.
const auxPolicies = "cellserver-policies"

// MaxPoliciesBytes bounds that field. A reader ignores a longer one.
const MaxPoliciesBytes = 16 << 20

func (r *rdbReader) auxPolicies() error {
	text, _, err := r.in.string(MaxPoliciesBytes)
	r.found.Policies = string(text)
	return err
}
