package fsm

// A put into the bucket in which a membership ends already changes nothing in memory. It still goes to the outbox, because
// PostgreSQL may have an earlier second of that bucket. A rounded put need not: it ends in the first second of a bucket,
// and no row of that bucket ends earlier.
//
// That leaves the memberships that have no row because nothing was copied when they were written. So a rounded put takes
// that first second only while the shard copies, and ends with the bucket before it otherwise. The first repeat after the
// copy has begun is then a renewal.

// RoundedExpiry returns when the membership of an [OpPutRounded] ends in a shard that copies to PostgreSQL.
func RoundedExpiry(expiry, bucketSeconds int64) int64 {
	return (expiry+bucketSeconds-1)/bucketSeconds*bucketSeconds + 1
}

// putRounded applies an [OpPutRounded], and leaves in its record the plain put that the outbox gets for it.
func (st *state) putRounded(u *upcoming) (s Status, isNews bool) {
	if st.settings.OutboxBytesMax > 0 {
		u.record.Expiry = RoundedExpiry(u.record.Expiry, st.bucketSeconds)
		u.bucket, u.inReach = st.bucketOf(u.record.Expiry)
	}
	u.record.Op = OpPut
	s, isNews = st.put(u)
	return s, isNews && s != Unchanged
}

// SmallRenewalSeconds defines a small renewal: a put that costs PostgreSQL a row, but moves the expiry by less than this many
// seconds. A write.expiry_step of this length avoids nearly all small renewals.
const SmallRenewalSeconds = 3600

// noteRenewal counts a put that gives a row and moves an expiry by so many buckets, if that is a small renewal. Those of
// uploads and of permanent memberships are left out, because no step would save them.
func (st *state) noteRenewal(u *upcoming, buckets uint32) {
	isSmall := int64(buckets)*st.bucketSeconds < SmallRenewalSeconds
	if isSmall && !u.wasUploaded && !u.record.IsPermanent() {
		st.outbox.smallRenewals++
	}
}
