create table counter (n integer not null);
insert into counter values (0);
