create table orders (id serial primary key);
create table outbox (order_id integer primary key references orders);
