package main

// workload is what requests have in them.
type workload struct {
	segments int
	users    int
	bulk     int     // records of a request; 0: single POSTs
	counts   bool    // GET /segments/count instead of writes
	reads    float64 // share of the requests that read the count of one segment
	prefix   string  // of all names
	seed     uint64  // of what is drawn; the same seed sends the same memberships
	inOrder  bool    // users are not drawn: each comes once

	defaultLifetime bool // a cluster is sent no expiries

	people *population.Population // whose IDs and titles are used; nil: numbers behind the prefix
	source func() membership      // what all workers send in place of what they draw; nil: nothing

	as  tools.Credentials
	tls *tls.Config // made of them
}

// sendAs has the requests sent with credentials.
func (w *workload) sendAs(as tools.Credentials) (err error) {
	w.as = as
	w.tls, err = as.TLS()
	return err
}

// records of one request.
func (w *workload) records() int { return max(1, w.bulk) }

// appendID appends the ID of a membership's user.
func (w *workload) appendID(to []byte, m membership) []byte {
	if w.people != nil {
		return population.AppendID(to, int(m.user))
	}
	return strconv.AppendUint(append(append(to, w.prefix...), 'u'), uint64(m.user), 10)
}

// appendTitle appends the title of a membership's segment.
func (w *workload) appendTitle(to []byte, m membership) []byte {
	if w.people != nil {
		return append(to, w.people.Titles[m.segment]...)
	}
	return strconv.AppendUint(append(append(to, w.prefix...), 's'), uint64(m.segment), 10)
}

// checkSegments checks that a reply lists exactly the segments of a user of a skewed population, whose titles are an s
// and a number. The mark is what comes before each number. Decoding the reply instead would take about as much processor
// time as the lookup, and on the same processors.
func checkSegments(people *population.Population, user int, reply []byte, mark string) error {
	want := people.AppendOf(make([]population.Membership, 0, population.SegmentsPerUser), user)
	for _, rest, more := bytes.Cut(reply, []byte(mark)); more; _, rest, more = bytes.Cut(rest, []byte(mark)) {
		number := 0
		for ; len(rest) > 0 && '0' <= rest[0] && rest[0] <= '9'; rest = rest[1:] {
			number = 10*number + int(rest[0]-'0')
		}
		at := slices.IndexFunc(want, func(m population.Membership) bool { return m.Segment == number-1 })
		if at < 0 {
			return fmt.Errorf("user %s is listed in s%d once too often", population.AppendID(nil, user), number)
		}
		want[at] = want[0]
		want = want[1:]
	}
	if len(want) > 0 {
		return fmt.Errorf("user %s is not listed in %s", population.AppendID(nil, user), people.Titles[want[0].Segment])
	}
	return nil
}
