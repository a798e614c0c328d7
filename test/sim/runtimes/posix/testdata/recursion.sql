create function in_sql() returns int language sql as 'select in_sql()';
create function in_plpgsql() returns int language plpgsql as 'begin return in_plpgsql(); end';
