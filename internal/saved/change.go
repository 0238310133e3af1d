package saved

import (
	"encoding/json"
	"fmt"
	"slices"

	"headcount/internal/audience"
)

// Check validates d, and returns it as it would be stored in place of any audience of the same name. The revisions that
// saving would change are 0 in the result. Check fails if the expression is invalid, or if the catalog would exceed a limit.
func (c *Catalog) Check(d Definition) (Definition, error) {
	e, err := audience.Parse(d.Q)
	if err != nil {
		return d, fmt.Errorf("q: %w", err)
	}
	d.Created, d.Defined, d.Revision = 0, 0, 0
	texts, titles := [][3]string{{d.Name, d.Q, d.Description}}, mentions(e.Root)
	operands := slices.Clone(e.Operands)
	for _, a := range c.Audiences {
		if a.Name != d.Name {
			texts, titles = append(texts, [3]string{a.Name, a.Q, a.Description}), titles+mentions(a.Expr.Root)
			operands = append(operands, a.Expr.Operands...)
		} else if d.Created = a.Created; a.Expr.String() == e.String() {
			d.Defined = a.Defined
		}
	}
	operands = operands.Distinct()
	stored, err := json.Marshal(texts)
	switch {
	case len(d.Description) > DescriptionBytesMax:
		err = fmt.Errorf("the description is longer than %d bytes: shorten it", DescriptionBytesMax)
	case len(d.Q) > ExpressionBytesMax:
		err = fmt.Errorf("the expression is longer than %d bytes: shorten it", ExpressionBytesMax)
	case len(operands.Names(audience.Sample)) > SamplesMax:
		err = fmt.Errorf("the saved audiences would have more than %d different samples: delete the audiences of a campaign that has ended", SamplesMax)
	case len(operands) > SegmentsMax:
		err = fmt.Errorf("the saved audiences would name more than %d different segments: shorten or delete some audiences", SegmentsMax)
	case len(texts) > AudiencesMax:
		err = fmt.Errorf("%d audiences are saved already: delete one first", AudiencesMax)
	case titles > TitlesMax:
		err = fmt.Errorf("the saved audiences would name more than %d titles together: shorten or delete some audiences", TitlesMax)
	case len(stored) > BytesMax:
		err = fmt.Errorf("the saved audiences would take more than %d bytes together: shorten or delete some audiences", BytesMax)
	}
	return d, err
}

func mentions(t audience.Term) (n int) {
	for _, arg := range t.Args {
		n += mentions(arg)
	}
	return max(n, 1)
}
