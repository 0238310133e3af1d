DROP FUNCTION headcount_one_by_one;
