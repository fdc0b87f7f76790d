create table orders (id serial primary key, placed_at timestamptz not null default now());
