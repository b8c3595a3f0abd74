"""JSON as a shop's API returns it: a list of orders. The names of the fields repeat. Ids, times, names
and prices are random, so they do not compress away."""
import json
import time
import uuid

FIRST_NAMES = "Ada Amir Chen Diego Elena Fatima Hana Ivan Jonas Kofi Lucia Mei Noah Olga Priya Sven Tomas Yuki".split()
LAST_NAMES = (
    "Ahmed Becker Costa Dubois Garcia Ivanova Jensen Kim Kowalski Mensah Nguyen Okafor Patel Rossi Sato".split()
)
CITIES = [
    ("Berlin", "DE"),
    ("Lyon", "FR"),
    ("Osaka", "JP"),
    ("Austin", "US"),
    ("Porto", "PT"),
    ("Leeds", "GB"),
    ("Pune", "IN"),
    ("Accra", "GH"),
    ("Krakow", "PL"),
    ("Denver", "US"),
]
QUALITIES = "black blue compact cotton folding green large leather light red small steel wireless wooden".split()
THINGS = (
    "backpack bottle cable chair charger headphones jacket kettle keyboard lamp notebook scarf speaker towel".split()
)
STATES = ["paid", "packed", "shipped", "delivered", "delivered", "delivered", "returned"]


def order(random):
    first, last, (city, country) = random.choice(FIRST_NAMES), random.choice(LAST_NAMES), random.choice(CITIES)
    items = [
        {
            "product_id": random.randrange(10**5, 10**6),
            "title": f"{random.choice(QUALITIES)} {random.choice(THINGS)}",
            "quantity": random.choice((1, 1, 1, 2, 3)),
            "unit_price": random.randrange(199, 20000) / 100,
            "in_stock": random.random() < 0.9,
        }
        for _ in range(random.randint(1, 4))
    ]
    return {
        "id": str(uuid.UUID(int=random.getrandbits(128), version=4)),
        "created_at": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(1_770_000_000 + random.randrange(10**7))),
        "status": random.choice(STATES),
        "customer": {
            "id": random.randrange(10**7),
            "name": f"{first} {last}",
            "email": f"{first}.{last}{random.randrange(100)}@example.com".lower(),
        },
        "shipping_address": {
            "street": f"{random.randrange(1, 200)} {random.choice(LAST_NAMES)} Street",
            "city": city,
            "postal_code": f"{random.randrange(10**5):05}",
            "country": country,
        },
        "items": items,
        "currency": "EUR",
        "total": round(sum(item["quantity"] * item["unit_price"] for item in items), 2),
    }


def document(random, size):
    """Returns exactly `size` bytes, so the last order is cut."""
    text = '{"orders":['
    while len(text) < size:
        text += json.dumps(order(random), separators=(",", ":")) + ","
    return text[:size].encode()
