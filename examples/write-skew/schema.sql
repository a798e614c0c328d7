create table rota (shift integer, doctor text, on_call boolean not null, primary key (shift, doctor));
insert into rota select shift, 'doctor-' || n, true from generate_series(0, 59) shift, generate_series(1, 2) n;
